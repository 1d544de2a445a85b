package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

// scheduler lets scheduled events run on the primary only. On a replica they would write errant
// transactions. A replica receives each event as disabled, whatever its status on the primary. So
// the primary records the enabled events in the table murakumo.event.
type scheduler struct {
	opts            *Options
	install         *installation
	primaryProblems *problem.Set
	writer          *backgroundWriter
}

const createEventTable template = "CREATE TABLE IF NOT EXISTS murakumo.event (db VARCHAR(64) NOT NULL, name VARCHAR(64) NOT NULL, " +
	"PRIMARY KEY (db, name)) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"

// event identifies a scheduled event. The empty value stands for the scheduler itself.
type event struct{ schema, name string }

// selectEvents selects the schema, the name and the definer of all events. For MariaDB, see tmpdir.go.
func (c *session) selectEvents() template {
	return c.either("SELECT db, name, definer FROM mysql.event",
		"SELECT event_schema, event_name, definer FROM information_schema.events")
}

// queryEvents returns the events that a query selects, sorted.
func queryEvents(ctx context.Context, c *session, query template) (all []event, err error) {
	_, rows, err := c.query(ctx, query)
	for _, row := range rows {
		all = append(all, event{schema: row[0], name: row[1]})
	}
	slices.SortFunc(all, func(a, b event) int {
		return cmp.Or(strings.Compare(a.schema, b.schema), strings.Compare(a.name, b.name))
	})
	return all, err
}

// recordedEvents returns the events that ran on the last primary. found is false if no primary has
// recorded any: its scheduler never ran, or these are stored data of 0.10.
func recordedEvents(ctx context.Context, c *session) (all []event, found bool, err error) {
	all, err = queryEvents(ctx, c, "SELECT db, name FROM murakumo.event")
	if isError(err, noTable, noDatabase) {
		return nil, false, nil
	}
	return all, err == nil, err
}

// eventRecordStatements returns the statements that record which events run, or none if the record
// is current.
func eventRecordStatements(ctx context.Context, c *session) ([]statement, error) {
	row, err := c.row(ctx, "SELECT @@global.event_scheduler, @@global.read_only")
	if err != nil || !isOff(row[1]) { // Stop ends the scheduler when the server is read-only
		return nil, err
	}
	var run []event
	if row[0] == "ON" {
		run, err = queryEvents(ctx, c, c.selectEvents()+" WHERE status = 'ENABLED'")
		if err != nil {
			return nil, err
		}
		run = slices.Insert(run, 0, event{})
	}
	recorded, found, err := recordedEvents(ctx, c)
	if err != nil || slices.Equal(run, recorded) {
		return nil, err
	}
	var statements []statement
	if !found { // a replica can still have the table, and would stop at rows that it has already
		statements = []statement{createSchema.with(), {template: "DROP TABLE IF EXISTS murakumo.event"}}
	}
	statements = append(statements, createEventTable.with(),
		statement{template: "BEGIN"}, statement{template: "DELETE FROM murakumo.event"})
	for _, e := range run {
		statements = append(statements, template("INSERT INTO murakumo.event VALUES (?, ?)").with(e.schema, e.name))
	}
	return append(statements, statement{template: "COMMIT"}), nil
}

// recordEvents records in the background which events run on this primary.
func (sc *scheduler) recordEvents(ctx context.Context, c *session) error {
	statements, err := eventRecordStatements(ctx, c)
	if len(statements) > 0 && sc.writer.busy.TryLock() {
		sc.writer.runAndUnlock(statements, func(err error) { // after an error, the next reconcile retries
			if err == nil {
				sc.opts.Log.Info("database: the table murakumo.event was written", "alias", sc.opts.Alias)
			}
		})
	}
	return err
}

// enableEvents enables the events that ran on the last primary, and reports whether its scheduler
// ran. Without a record, the operator's option files decide.
func (sc *scheduler) enableEvents(ctx context.Context, c *session) (run bool, err error) {
	recorded, found, err := recordedEvents(ctx, c)
	if err == nil && !found {
		return sc.install.wantsScheduler(), nil
	}
	if err != nil || len(recorded) == 0 {
		return false, err
	}
	_, rows, err := c.query(ctx, c.selectEvents()+" WHERE status <> 'ENABLED'")
	if err != nil {
		return false, err
	}
	for _, row := range rows {
		e := event{schema: row[0], name: row[1]}
		if slices.Contains(recorded, e) {
			err = cmp.Or(err, enableEvent(ctx, c, e, row[2])) // one user's event must not stop the other events
		}
	}
	return true, err
}

// reportStart raises the problem that events were not enabled in a promotion, or clears it if err
// is nil.
func (sc *scheduler) reportStart(err error) {
	sc.primaryProblems.Report(err != nil, eventsStopped.With(dbreport.Chore{Alias: sc.opts.Alias, Error: err}))
	if err != nil {
		sc.opts.Log.Warn("database: scheduled events do not run: enable them, and the event_scheduler",
			"alias", sc.opts.Alias, "error", err, "problem", eventsStopped.Code)
	}
}

// enableEvent enables an event. Without DEFINER, the event would get the daemon's account. Names
// cannot be values of a template, so they are quoted here.
func enableEvent(ctx context.Context, c *session, e event, definer string) error {
	at := strings.LastIndexByte(definer, '@')
	if at < 0 {
		return errors.New("an event has no definer")
	}
	name := func(text string) string { return "`" + strings.ReplaceAll(text, "`", "``") + "`" }
	account := name(definer[:at]) + "@" + name(definer[at+1:])
	alter := "ALTER DEFINER = " + account + " EVENT " + name(e.schema) + "." + name(e.name) + " ENABLE"
	if _, err := c.conn.ExecContext(ctx, alter); err != nil {
		return fmt.Errorf("enable an event of the table murakumo.event: %w", withoutMessage(err))
	}
	return nil
}

// stopScheduler stops the event scheduler.
func stopScheduler(ctx context.Context, c *session) error {
	row, err := c.row(ctx, "SELECT @@global.event_scheduler")
	if err != nil || row[0] != "ON" { // a DISABLED scheduler cannot be changed
		return err
	}
	return c.exec(ctx, "SET GLOBAL event_scheduler = OFF")
}
