package mysql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
	"murakumo/internal/database/service"
)

// readiness finds out why a replica could not take over, or does not replicate. It changes nothing.
type readiness struct {
	opts      *Options
	install   *installation
	connector *connector
	filters   *filters
}

// unreadyReason returns what would make a takeover by this replica fail, or nil.
func (rd *readiness) unreadyReason(ctx context.Context) (problem.Faults, error) {
	c, err := rd.connector.connect(ctx)
	if isRefused(err) {
		return fault.Of(err), nil
	} else if err != nil {
		return nil, err
	}
	defer c.close()
	if c.login.name == daemonAccount {
		if full, err := c.row(ctx,
			"SELECT count(*) "+fromPrivileges+c.adminPrivileges()); err == nil && full[0] != "2" {
			return fault.Sentence("its account " + daemonAccount + " lacks privileges " + c.grantRemedy()), nil
		}
	}
	row, err := c.row(ctx,
		"SELECT @@global.log_bin_basename, @@global.innodb_force_recovery, @@global.innodb_read_only")
	if err != nil {
		return nil, err
	}
	var reasons []string
	if why := rd.install.unreadableReason(); why != "" {
		reasons = append(reasons, why)
	}
	type check func(context.Context, *session) (string, error)
	for _, find := range []check{rd.loginRefusal, rd.filters.logFilterReason, rd.duplicateUUID} {
		if found, err := find(ctx, c); err != nil {
			return nil, err
		} else if found != "" {
			reasons = append(reasons, found)
		}
	}
	if row[1] != "0" || !isOff(row[2]) {
		reasons = append(reasons, fmt.Sprintf("innodb_force_recovery = %s and innodb_read_only = %s keep it from writing: "+
			"take them out of the configuration, and restart %s", row[1], row[2], rd.install.productName()))
	}
	full := service.FullDisk(rd.opts.DataDir, filepath.Dir(row[0]))
	return slices.Concat(fault.Sentence(strings.Join(reasons, "; ")), full), nil
}

// loginRefusal returns why the server accepts neither clients nor replicas, or "".
func (rd *readiness) loginRefusal(ctx context.Context, c *session) (string, error) {
	if why, err := rd.initConnectFailure(ctx, c); err != nil || why != "" {
		return why, err
	}
	// MariaDB has this variable since 10.5.
	_, secure, err := c.query(ctx,
		"SHOW GLOBAL VARIABLES WHERE variable_name = 'require_secure_transport' AND value = 'ON'")
	if err != nil || len(secure) == 0 {
		return "", err
	}
	row, err := c.row(ctx, "SELECT "+c.hasTLSExpression())
	if err != nil || strings.EqualFold(row[0], "yes") {
		return "", err
	}
	return "it has no certificate, and with require_secure_transport = ON no client gets in: " +
		"set ssl_cert and ssl_key, or take the setting out of the configuration, and restart " + rd.install.productName(), nil
}

// initConnectFailure returns why init_connect keeps accounts without SUPER, such as replicas, from
// logging in, or "". The server gives a client no reason, and on a replica the reason can be that
// it is read-only: a login audit works on a primary. So a replica is judged only if init_connect
// cannot write.
func (rd *readiness) initConnectFailure(ctx context.Context, c *session) (string, error) {
	row, err := c.row(ctx, "SELECT @@global.init_connect")
	if err != nil || row[0] == "" {
		return "", err
	}
	if writable, err := c.writable(ctx); err != nil || !writable && !onlySets.MatchString(row[0]) {
		return "", err
	}
	short, cancel := context.WithTimeout(ctx, time.Second) // a statement that writes can wait for a replica
	defer cancel()
	guest, err := rd.connector.dialLocal(short, rd.connector.sharedLogin())
	if err == nil {
		guest.close()
	}
	if !isError(err, loginAborted) { // other checks report other errors
		return "", nil
	}
	return "only accounts with SUPER can log in, and no replica, because init_connect fails: the log of " + rd.install.productName() +
		" has the reason. Run SET GLOBAL init_connect = '' there, and correct it in the configuration", nil
}

// onlySets matches statements that all begin with SET.
var onlySets = regexp.MustCompile(`(?i)^(\s*SET\s[^;]*;?)+\s*$`)

// duplicateUUID returns the remedy if a MySQL replica has the server_uuid of its source, otherwise
// "". Their transactions could not be told apart. MySQL accepts such a source because of
// replicate_same_server_id, see requirements.
func (rd *readiness) duplicateUUID(ctx context.Context, c *session) (string, error) {
	r, err := c.replicaStatus(ctx)
	if err != nil || r["Source_UUID"] == "" {
		return "", err
	}
	if own, err := c.row(ctx, "SELECT @@global.server_uuid"); err != nil || own[0] != r["Source_UUID"] {
		return "", err
	}
	return rd.duplicateUUIDRemedy(), nil
}

// duplicateUUIDRemedy returns what to do about two hosts with one server_uuid.
func (rd *readiness) duplicateUUIDRemedy() string {
	return fmt.Sprintf("two hosts have the same auto.cnf. Stop MySQL here, delete %s, and start it",
		filepath.Join(rd.opts.DataDir, "auto.cnf"))
}

// replicationError returns why a replica makes no progress, with the remedy, or nil.
func (rd *readiness) replicationError(r replicaStatus) error {
	if r["Last_SQL_Error"] != "" {
		return cannotApply(r, rd.opts.RebuildAdvice())
	}
	// This error is about the connection and the log files: it contains no statements.
	text := strings.TrimSuffix(r["Last_IO_Error"], ".")
	switch {
	case text == "":
		return nil
	// The duplicate is another replica or the source.
	case strings.Contains(text, "server_uuid"), strings.Contains(text, "server UUID"):
		text += ": " + rd.duplicateUUIDRemedy()
	case strings.Contains(text, "purged"), strings.Contains(text, "Could not find first log"):
		text += ": to copy the data again, " + rd.opts.RebuildAdvice()
	}
	return errors.New(text)
}
