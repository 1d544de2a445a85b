package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"murakumo/internal/database/service"
)

// settingsLock is the number of an advisory lock: "murakumo".
const settingsLock = "7887336085149543791"

// lockSettings lets one session at a time change settings, until it ends. When a call has been given up, the server can still carry out its last
// statement, and would undo what the next call has changed.
func (c *session) lockSettings(ctx context.Context) error {
	if _, err := c.row(ctx, "SELECT pg_advisory_lock("+settingsLock+")"); err != nil {
		return fmt.Errorf("wait until PostgreSQL has ended an earlier change of its settings: %w", err)
	}
	return nil
}

// set changes settings, given as names and values, so that they survive a restart. It returns when all processes of the server have been told.
func (s *Server) set(ctx context.Context, c *session, settings ...string) error {
	var written, used []string
	for i := 0; i < len(settings); i += 2 {
		name, value := quote(settings[i]), quote(settings[i+1])
		written = append(written, "coalesce((SELECT setting FROM files WHERE name = "+name+" ORDER BY seqno DESC LIMIT 1) = "+value+", false)::text")
		used = append(used, "current_setting("+name+") = "+value)
	}
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	row, err := c.values(ctx, len(written), "WITH files AS MATERIALIZED (SELECT * FROM pg_file_settings) SELECT "+strings.Join(written, ", "))
	if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	for i, isWritten := range row {
		if isWritten == "true" { // each change waits for the disk several times
			continue
		}
		if err := s.alter(ctx, c, settings[2*i], settings[2*i+1]); err != nil {
			return fmt.Errorf("set %s: %w", settings[2*i], err)
		}
	}
	if _, err := c.row(ctx, "SELECT pg_reload_conf()"); err != nil {
		return err
	}
	if err := s.awaitReload(ctx); err != nil {
		return fmt.Errorf("wait until PostgreSQL reads its settings: %w", err)
	}
	if row, err = c.values(ctx, 1, "SELECT ("+strings.Join(used, " AND ")+")::text"); err != nil || row[0] == "true" {
		return err
	}
	return s.explain(ctx, c, errors.New("PostgreSQL does not use its new settings: look for an error in postgresql.conf"))
}

// explain returns the mistake in the configuration because of which a change has failed, or the error of that change if there is none.
func (s *Server) explain(ctx context.Context, c *session, err error) error {
	if mistake, _ := s.wrongSetting(ctx, c); mistake != "" {
		return errors.New(mistake)
	}
	return err
}

// alter writes a setting into the file of ALTER SYSTEM, or removes it if there is no value. allow_alter_system = off is for servers whose settings are those of
// a program. This is one, so it writes the file itself then.
func (s *Server) alter(ctx context.Context, c *session, name string, value ...string) error {
	statement, lines := "ALTER SYSTEM RESET "+quoteName(name), []string(nil)
	for _, v := range value {
		statement, lines = "ALTER SYSTEM SET "+quoteName(name)+" = "+quote(v), []string{name + " = " + quote(strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(v))}
	}
	if strings.HasPrefix(name, markPrefix) { // ALTER SYSTEM refuses a name that the session does not know
		if _, err := c.row(ctx, "SELECT set_config("+quote(name)+", "+quote(strings.Join(value, ""))+", false)"); err != nil {
			return err
		}
	}
	_, refused := c.row(ctx, statement)
	if refused == nil {
		return nil
	}
	if !c.is(ctx, "current_setting('allow_alter_system', true) = 'off'") {
		return s.explain(ctx, c, refused)
	}
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	return s.writeAutoConf(func(other string) bool { return other == name }, lines)
}

// awaitReload returns when the server has read its settings, if it was told to do so. Its first process reads them and tells all others before it
// accepts the next connection. So one that only asks for encryption is enough: any response will do.
func (s *Server) awaitReload(ctx context.Context) error {
	p, running := s.postmaster()
	if !running {
		return errStopped
	}
	ctx, cancel := context.WithTimeout(ctx, service.ConnectTime)
	defer cancel()
	conn, err := s.files.Owner.Dial(ctx, p.socket())
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	defer conn.Close()
	request, err := (&pgproto3.SSLRequest{}).Encode(nil)
	if err == nil {
		_, err = conn.Write(request)
	}
	if err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	return cmp.Or(ctx.Err(), err)
}
