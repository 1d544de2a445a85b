package mysql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"murakumo/internal/database/service"
)

// flaw returns what a takeover by this replica would run into, "" if nothing speaks against it.
func (s *Server) flaw(ctx context.Context) (string, error) {
	c, err := s.connect(ctx)
	if isRefused(err) {
		return err.Error(), nil
	} else if err != nil {
		return "", err
	}
	defer c.close()
	if c.door.name == local {
		if full, err := c.row(ctx, "SELECT count(*) "+privileges+c.administers()); err == nil && full[0] != "2" {
			return "its account " + local + " lacks privileges " + c.restore(), nil
		}
	}
	row, err := c.row(ctx, "SELECT @@global.log_bin_basename, @@global.innodb_force_recovery, @@global.innodb_read_only")
	if err != nil {
		return "", err
	}
	var flaws []string
	if closed := s.home.closed(); closed != "" {
		flaws = append(flaws, closed)
	}
	for _, find := range []func(context.Context, *session) (string, error){s.refusal, s.withheld, s.twin} {
		if found, err := find(ctx, c); err != nil {
			return "", err
		} else if found != "" {
			flaws = append(flaws, found)
		}
	}
	if row[1] != "0" || row[2] != "0" && row[2] != "OFF" {
		flaws = append(flaws, fmt.Sprintf("innodb_force_recovery = %s and innodb_read_only = %s keep it from writing: take them out of the configuration, and restart %s", row[1], row[2], s.home.brand()))
	}
	if full := service.FullDisk(s.DataDir, filepath.Dir(row[0])); full != "" {
		flaws = append(flaws, full)
	}
	return strings.Join(flaws, "; "), nil
}

// refusal returns why the server lets in no clients, and no replicas, "" if it does.
func (s *Server) refusal(ctx context.Context, c *session) (string, error) {
	if why, err := s.greeting(ctx, c); err != nil || why != "" {
		return why, err
	}
	_, secure, err := c.query(ctx, "SHOW GLOBAL VARIABLES WHERE variable_name = 'require_secure_transport' AND value = 'ON'") // MariaDB has it since 10.5
	if err != nil || len(secure) == 0 {
		return "", err
	}
	row, err := c.row(ctx, "SELECT "+c.encrypts())
	if err != nil || strings.EqualFold(row[0], "yes") {
		return "", err
	}
	return "it has no certificate, and with require_secure_transport = ON no client gets in: set ssl_cert and ssl_key, or take the setting out of the configuration, and restart " + s.home.brand(), nil
}

// greeting returns why accounts without SUPER, such as those of replicas, cannot log in because of init_connect, "" if they can. The server tells
// a client no reason, and on a replica the reason can be that it is read-only: an audit of logins works on a primary. So a replica is
// judged only if nothing there can write.
func (s *Server) greeting(ctx context.Context, c *session) (string, error) {
	row, err := c.row(ctx, "SELECT @@global.init_connect")
	if err != nil || row[0] == "" {
		return "", err
	}
	if writable, err := c.writable(ctx); err != nil || !writable && !onlySets.MatchString(row[0]) {
		return "", err
	}
	short, cancel := context.WithTimeout(ctx, time.Second) // a statement that writes can wait for a replica
	defer cancel()
	guest, err := s.dialHere(short, door{general, s.password(), s.home.owner})
	if err == nil {
		guest.close()
	}
	if !isError(err, loginAborted) { // what else is wrong shows in another place
		return "", nil
	}
	return "only accounts with SUPER can log in, and no replica, because init_connect fails: the log of " + s.home.brand() +
		" has the reason. Run SET GLOBAL init_connect = '' there, and correct it in the configuration", nil
}

// onlySets matches statements that all begin with SET.
var onlySets = regexp.MustCompile(`(?i)^(\s*SET\s[^;]*;?)+\s*$`)

// twin returns what to do if a replica of MySQL has the server_uuid of its source, "" otherwise. The transactions of both could not be told apart.
// MySQL accepts such a source because of replicate_same_server_id, see requirements.
func (s *Server) twin(ctx context.Context, c *session) (string, error) {
	r, err := c.replication(ctx)
	if err != nil || r["Source_UUID"] == "" {
		return "", err
	}
	if own, err := c.row(ctx, "SELECT @@global.server_uuid"); err != nil || own[0] != r["Source_UUID"] {
		return "", err
	}
	return s.sameUUID(), nil
}

func (s *Server) sameUUID() string {
	return fmt.Sprintf("two hosts have the same auto.cnf. Stop MySQL here, delete %s, and start it", filepath.Join(s.DataDir, "auto.cnf"))
}

// problem returns why a replica does not go on, and what to do, nil if nothing is wrong.
func (s *Server) problem(r replication) error {
	if r["Last_SQL_Error"] != "" {
		return cannotApply(r, s.RebuildAdvice())
	}
	text := strings.TrimSuffix(r["Last_IO_Error"], ".") // about the connection and the files of the log: it has no statements
	switch {
	case text == "":
		return nil
	case strings.Contains(text, "server_uuid"), strings.Contains(text, "server UUID"): // of another replica, or of the source
		text += ": " + s.sameUUID()
	case strings.Contains(text, "purged"), strings.Contains(text, "Could not find first log"):
		text += ": to copy the data again, " + s.RebuildAdvice()
	}
	return errors.New(text)
}
