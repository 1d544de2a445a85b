package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file lets scheduled events run on the primary only. On a replica they would write transactions that no other host has. A replica
// gets each event as a disabled one, whatever it is on the primary, so the primary writes down which ones run.

// event is one by its schema and its name. The scheduler itself has none.
type event struct{ schema, name string }

func (c *session) events(ctx context.Context, query template) (all []event, err error) {
	_, rows, err := c.query(ctx, query)
	for _, row := range rows {
		all = append(all, event{row[0], row[1]})
	}
	slices.SortFunc(all, func(a, b event) int { return strings.Compare(a.schema+"\n"+a.name, b.schema+"\n"+b.name) })
	return all, err
}

// noted returns the events that ran on the last primary. found is false if no primary has written that down: its scheduler never ran, or
// it had an earlier release.
func (c *session) noted(ctx context.Context) (all []event, found bool, err error) {
	all, err = c.events(ctx, "SELECT db, name FROM murakumo.event")
	if isError(err, noTable, noDatabase) {
		return nil, false, nil
	}
	return all, err == nil, err
}

// note returns the statements that write down which events run, none if nothing has changed.
func (c *session) note(ctx context.Context) ([]statement, error) {
	row, err := c.row(ctx, "SELECT @@global.event_scheduler, @@global.read_only")
	if err != nil || row[1] != "0" && row[1] != "OFF" { // Stop ends the scheduler when the server is read-only
		return nil, err
	}
	var run []event
	if row[0] == "ON" {
		if run, err = c.events(ctx, "SELECT event_schema, event_name FROM information_schema.events WHERE status = 'ENABLED' UNION ALL SELECT '', ''"); err != nil {
			return nil, err
		}
	}
	noted, _, err := c.noted(ctx)
	if err != nil || slices.Equal(run, noted) {
		return nil, err
	}
	statements := []statement{
		{template: "CREATE TABLE IF NOT EXISTS murakumo.event (db VARCHAR(64) NOT NULL, name VARCHAR(64) NOT NULL, PRIMARY KEY (db, name)) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"},
		{template: "BEGIN"}, {template: "DELETE FROM murakumo.event"},
	}
	for _, e := range run {
		statements = append(statements, template("INSERT INTO murakumo.event VALUES (?, ?)").with(e.schema, e.name))
	}
	return append(statements, statement{template: "COMMIT"}), nil
}

// noteEvents writes down which events run on this primary.
func (s *Server) noteEvents(ctx context.Context, c *session) error {
	statements, err := c.note(ctx)
	if len(statements) > 0 && s.noting.TryLock() {
		s.write(statements)
	}
	return err
}

// write runs statements on a primary and releases noting. It does not wait for the replicas that have to confirm them.
func (s *Server) write(statements []statement) {
	s.background.Go(func() {
		defer s.noting.Unlock()
		c, err := s.connect(s.ctx)
		if err != nil {
			return // the next look repeats it
		}
		defer c.close()
		_ = c.run(s.ctx, statements...)
	})
}

// enableEvents enables the events that ran on the last primary, and reports whether the scheduler ran. Without a note, the option
// files of the operator decide.
func (s *Server) enableEvents(ctx context.Context, c *session) (run bool, err error) {
	noted, found, err := c.noted(ctx)
	if err == nil && !found {
		return s.home.wantsScheduler(), nil
	}
	if err != nil || len(noted) == 0 {
		return false, err
	}
	_, rows, err := c.query(ctx, "SELECT event_schema, event_name, definer FROM information_schema.events WHERE status <> 'ENABLED'")
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		if e := (event{row[0], row[1]}); slices.Contains(noted, e) {
			err = cmp.Or(err, c.enable(ctx, e, row[2])) // the event of one user does not stop those of others
		}
	}
	return true, err
}

// enable enables an event. Without its definer, it would get the account of this daemon. Names cannot be values of a template, so they are quoted here.
func (c *session) enable(ctx context.Context, e event, definer string) error {
	at := strings.LastIndexByte(definer, '@')
	if at < 0 {
		return errors.New("an event has no definer")
	}
	name := func(text string) string { return "`" + strings.ReplaceAll(text, "`", "``") + "`" }
	if _, err := c.conn.ExecContext(ctx, "ALTER DEFINER = "+name(definer[:at])+"@"+name(definer[at+1:])+" EVENT "+name(e.schema)+"."+name(e.name)+" ENABLE"); err != nil {
		return fmt.Errorf("enable an event of the table murakumo.event: %w", withoutMessage(err))
	}
	return nil
}

// endEvents ends the scheduler.
func (c *session) endEvents(ctx context.Context) error {
	row, err := c.row(ctx, "SELECT @@global.event_scheduler")
	if err != nil || row[0] != "ON" { // one that is DISABLED cannot be changed
		return err
	}
	return c.exec(ctx, "SET GLOBAL event_scheduler = OFF")
}
