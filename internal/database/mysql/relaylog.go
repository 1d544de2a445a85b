package mysql

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/shell"
)

// This file makes a replica apply its relay log, and proves that it has applied all of it.

// applyAll waits until a replica that has stopped receiving has applied everything.
func applyAll(ctx context.Context, c *session, proof ackProof) error {
	if err := c.exec(ctx, "START REPLICA SQL_THREAD"); err != nil {
		return err
	}
	return service.Until(ctx, "everything is applied", func() (bool, error) {
		r, err := c.replicaStatus(ctx)
		if err != nil {
			return false, err
		}
		switch r["Last_SQL_Errno"] {
		case "", "0":
		case fmt.Sprint(outOfOrder): // parallel threads or a filter have left a gap among applied transactions
			if err := verifyAlreadyApplied(ctx, c, r); err != nil {
				return false, err
			}
			if err := skipApplied(ctx, c); err != nil {
				return false, err
			}
			return false, c.exec(ctx, "START REPLICA SQL_THREAD")
		case fmt.Sprint(relayLogError), fmt.Sprint(relayLogError8): // a power failure has truncated the relay log
			if c.maria {
				err := verifyRelayLog(ctx, c, r)
				return err == nil, err
			}
			all, err := hasAppliedRetrieved(ctx, c, r)
			if err == nil && !all {
				err = cannotApply(r, c.rebuildAdvice).Err()
			}
			return all, err
		default:
			return false, cannotApply(r, c.rebuildAdvice).Err()
		}
		if !c.maria {
			return hasAppliedRetrieved(ctx, c, r)
		}
		// The state only shows when it is worth reading the relay log.
		idle := strings.Contains(r["Replica_SQL_Running_State"], "has read all relay log")
		if idle && proof == acksUnproven { // its position can be after the end of a cut file
			has, _ := hasWholeTransaction(ctx, c, r)
			return !has, nil
		}
		return idle && isRelayLogApplied(ctx, c, r), nil
	})
}

// hasAppliedRetrieved reports whether MySQL has applied everything that it has received.
func hasAppliedRetrieved(ctx context.Context, c *session, r replicaStatus) (bool, error) {
	row, err := c.row(ctx, "SELECT gtid_subset(?, @@global.gtid_executed)", r["Retrieved_Gtid_Set"])
	return err == nil && row[0] == "1", err
}

// verifyAlreadyApplied returns an error unless the transaction at which a MariaDB replica has
// stopped was applied here before. Otherwise a client has written on this replica. The replica may
// have acknowledged that transaction, so it must not skip it. The replica's error names the
// transaction, too, but a trigger can forge the error's number and text.
func verifyAlreadyApplied(ctx context.Context, c *session, r replicaStatus) error {
	next, err := nextTransaction(ctx, c, r)
	if err != nil {
		return errors.Join(cannotApply(r, c.rebuildAdvice).Err(), err)
	}
	state, err := c.binlogState(ctx)
	if err == nil && !covers(state, next) {
		err = slices.Concat(cannotApply(r, c.rebuildAdvice), c.maintenanceHint(ctx, listOf(state))).Err()
	}
	return err
}

// cannotApply returns the fault of a replica that cannot apply a received transaction. It omits the
// server's message, which contains the statement or the row: other hosts and the web page show this
// fault.
func cannotApply(r replicaStatus, rebuild string) problem.Faults {
	failure := applyError{Number: number(r["Last_SQL_Errno"]), Position: r.applied(), Advice: rebuild}
	if failure.Number == diskFull || failure.Number == tableFull { // the data are intact
		return applyLacksRoom.With(failure)
	}
	if lacksTmpdir(r["Last_SQL_Error"]) {
		return applyLacksTmpdir.With(problem.None{})
	}
	if name := r.missingReplicaAccount(); name != "" {
		return accountOnlyOnPrimary.With(missingAccount{Account: shell.Trusted(name)})
	}
	return applyFails.With(failure)
}

// verifyAppliedIsLogged returns an error if a MariaDB replica has applied transactions that are not
// in its binary log, because the log was closed at the time.
func verifyAppliedIsLogged(ctx context.Context, c *session) error {
	applied, err := c.gtids(ctx, "SELECT @@global.gtid_slave_pos")
	logged, err2 := c.binlogState(ctx)
	err = errors.Join(err, err2)
	for _, g := range applied {
		if err == nil && !covers(logged, g) {
			err = notLogged.With(transactionRebuild{Transaction: g, Advice: c.rebuildAdvice}).Err()
		}
	}
	return err
}

// verifyRelayLog returns an error if a MariaDB replica that cannot read on in its relay log has
// whole transactions there that it has not applied: the disk has damaged them. After a power
// failure, only the end is missing.
func verifyRelayLog(ctx context.Context, c *session, r replicaStatus) error {
	state, err := c.binlogState(ctx)
	if err != nil {
		return err
	}
	files, err := pendingRelayLogs(ctx, c, r)
	if err != nil {
		return err
	}
	for _, f := range files {
		var missing *gtid // the first transaction that was not applied
		var cut, more bool
		if err := c.owner.Do(func() (err error) {
			cut, err = readEvents(f, func(kind byte, event []byte) bool {
				if kind != gtidEvent {
					return true
				}
				g := gtidOfEvent(event)
				more = missing != nil
				if !more && !covers(state, g) {
					missing = &g
				}
				return !more
			})
			return err
		}); err != nil {
			return err
		}
		if missing != nil && (more || !cut) {
			return relayLogDamaged.With(damagedFile{File: f, Transaction: *missing, Advice: c.rebuildAdvice}).Err()
		}
	}
	return nil
}

// pendingRelayLogs returns the relay log file that a MariaDB replica is applying, and the later
// files.
func pendingRelayLogs(ctx context.Context, c *session, r replicaStatus) ([]string, error) {
	row, err := c.row(ctx, "SELECT coalesce(@@global.relay_log_basename, @@global.datadir)")
	if err != nil {
		return nil, err
	}
	current := r["Relay_Log_File"]
	base := strings.TrimSuffix(current, filepath.Ext(current))
	files := logFiles(c.owner, filepath.Join(filepath.Dir(row[0]), base))
	return slices.DeleteFunc(files, func(f string) bool {
		return parseCoordinates(filepath.Base(f)).compare(parseCoordinates(current)) < 0
	}), nil
}

// endsWithShutdown reports whether the run that received the relay log has ended with a shutdown,
// which syncs the log. Each earlier file of that run ends with the name of the next one.
func endsWithShutdown(ctx context.Context, c *session, r replicaStatus) bool {
	files, _ := pendingRelayLogs(ctx, c, r) // without files, nothing is proven
	for _, file := range files {
		var tail []byte
		err := c.owner.Do(func() (err error) {
			tail, err = readTail(file)
			return err
		})
		if err != nil || !endsWithName(tail, nextLogFile(filepath.Base(file))) {
			return err == nil && endsWithStop(tail)
		}
	}
	return false
}

// relayEvent is an event of MariaDB's relay log, as the server describes it.
type relayEvent struct {
	coordinates
	kind, info string
}

// gtid returns the GTID of an event of the kind Gtid, whose info is like "BEGIN GTID 0-1-5 cid=7".
func (e relayEvent) gtid() (g gtid, err error) {
	_, text, _ := strings.Cut(e.info, "GTID ")
	_, err = fmt.Sscanf(text, "%d-%d-%d", &g.domain, &g.server, &g.number)
	return g, err
}

// errRelayLogGone is the error about a position whose relay log does not exist.
var errRelayLogGone = errors.New("the relay log is gone")

// walkRelayLog calls do for each event after the position up to which MariaDB has committed, until
// do returns false. The server reads the files, because they can be encrypted.
func walkRelayLog(ctx context.Context, c *session, r replicaStatus, do func(relayEvent) bool) error {
	files, err := pendingRelayLogs(ctx, c, r)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(files, func(f string) bool { return filepath.Base(f) == r["Relay_Log_File"] }) {
		return errRelayLogGone
	}
	for _, f := range files {
		name := filepath.Base(f)
		from := choose(name == r["Relay_Log_File"], number(r["Relay_Log_Pos"]), firstEventAt)
		for skip, limit := 0, 256; ; {
			_, rows, err := c.query(ctx, "SHOW RELAYLOG EVENTS IN ? FROM ? LIMIT ?, ?", name, from, skip, limit)
			if err != nil && limit > 1 { // the statements can be too long together, or the file is cut
				limit /= 2
				continue
			} else if err != nil {
				return withoutMessage(err)
			}
			for _, row := range rows {
				if !do(relayEvent{coordinates: coordinates{file: name, at: number(row[1])}, kind: row[2], info: row[5]}) {
					return nil
				}
			}
			if len(rows) < limit {
				break
			}
			from = number(rows[len(rows)-1][1])
			skip = 1
			limit = min(2*limit, 256)
		}
	}
	return nil
}

// hasWholeTransaction reports whether MariaDB's relay log has a whole transaction that the replica
// has not committed. The start of a transaction can be there, which was not acknowledged.
func hasWholeTransaction(ctx context.Context, c *session, r replicaStatus) (has bool, err error) {
	begun := false
	err = walkRelayLog(ctx, c, r, func(e relayEvent) bool {
		if e.kind == "Gtid" {
			begun = !strings.HasPrefix(e.info, "GTID") // BEGIN, or XA START
		}
		has = endsTransaction(e.kind, e.info, begun)
		return !has
	})
	return has, err
}

// isRelayLogApplied reports whether MariaDB has committed each whole transaction of its relay log.
// An unreadable file proves nothing: the replica has just deleted it, or stops with an error.
func isRelayLogApplied(ctx context.Context, c *session, r replicaStatus) bool {
	has, err := hasWholeTransaction(ctx, c, r)
	return err == nil && !has
}

// skipApplied moves a MariaDB replica past the transactions that its binary log has. After a crash,
// its stored position is before them, and after forgetPosition it can be inside one.
func skipApplied(ctx context.Context, c *session) error {
	if err := c.exec(ctx, "STOP REPLICA"); err != nil {
		return err
	}
	r, err := c.replicaStatus(ctx)
	state, err2 := c.binlogState(ctx)
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	var target coordinates // the first transaction that is not applied, or else the last one
	var applied bool
	err = walkRelayLog(ctx, c, r, func(e relayEvent) bool {
		if e.kind == "Gtid" {
			g, err := e.gtid()
			applied = err == nil && covers(state, g)
			target = e.coordinates
			return applied
		}
		if e.at == firstEventAt && !applied { // no transaction begins before this file
			target = e.coordinates
		}
		return true
	})
	if ctx.Err() != nil {
		return err
	}
	if target.file == "" { // if the log is unreadable, the server reports that when it gets there
		return nil
	}
	const move template = "CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 0, RELAY_LOG_FILE = ?, RELAY_LOG_POS = ?"
	const skip template = "SET GLOBAL sql_slave_skip_counter = ?"
	return c.run(ctx, move.with(target.file, target.at), skip.with(choose(applied, 1, 0)))
}

// endsTransaction reports whether an event is the last of a transaction. Without BEGIN, a statement
// is a transaction of its own.
func endsTransaction(kind, info string, begun bool) bool {
	if kind == "Xid" || kind == "XA_prepare" {
		return true
	}
	return strings.HasPrefix(kind, "Query") && (!begun || info == "COMMIT" || info == "ROLLBACK")
}

// nextTransaction returns the transaction that a MariaDB replica applies next. The server reads the
// relay log, because it can be encrypted. Each query returns one event, so the transaction's
// statements are not read.
func nextTransaction(ctx context.Context, c *session, r replicaStatus) (gtid, error) {
	file, at := r["Relay_Log_File"], number(r["Relay_Log_Pos"])
	skip := 0
	for range 100 { // only the events that begin and end files come before it
		_, rows, err := c.query(ctx, "SHOW RELAYLOG EVENTS IN ? FROM ? LIMIT ?, 1", file, at, skip)
		if err != nil {
			return gtid{}, withoutMessage(err)
		}
		skip++
		if len(rows) == 0 {
			file, at = nextLogFile(file), firstEventAt
			skip = 0
		} else if e := (relayEvent{kind: rows[0][2], info: rows[0][5]}); e.kind == "Gtid" {
			return e.gtid()
		}
	}
	return gtid{}, errors.New("the relay log has no further transaction")
}

// nextLogFile returns the name of the log file that follows file.
func nextLogFile(file string) string {
	ending := filepath.Ext(file)
	sequence := number(strings.TrimPrefix(ending, "."))
	return fmt.Sprintf("%s.%06d", strings.TrimSuffix(file, ending), sequence+1)
}
