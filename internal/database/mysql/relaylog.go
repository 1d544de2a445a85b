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
)

// This file makes a replica apply its relay log, and proves that it has applied all of it.

// applyAll waits until a replica that has stopped receiving has applied everything.
func applyAll(ctx context.Context, c *session) error {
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
		case fmt.Sprint(outOfOrder): // after a crash, the replica repeats the last applied transaction
			if err := verifyAlreadyApplied(ctx, c, r); err != nil {
				return false, err
			}
			return false, c.exec(ctx, "SET GLOBAL sql_slave_skip_counter = 1", "START REPLICA SQL_THREAD")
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
	return applyFails.With(applyError{Number: number(r["Last_SQL_Errno"]), Position: r.applied(), Advice: rebuild})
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

// isRelayLogApplied reports whether MariaDB's relay log has no whole transaction after the position
// up to which the replica has committed. The start of a transaction can be there, which was not
// acknowledged. An unreadable file proves nothing: the replica has just deleted it, or stops with
// an error.
func isRelayLogApplied(ctx context.Context, c *session, r replicaStatus) bool {
	files, err := pendingRelayLogs(ctx, c, r)
	if err != nil {
		return false
	}
	at := number(r["Relay_Log_Pos"])
	var seen, begun bool
	for _, f := range files {
		name := filepath.Base(f)
		from := choose(name == r["Relay_Log_File"], at, 4)
		seen = seen || name == r["Relay_Log_File"]
		for skip, limit := 0, 256; ; {
			// The server reads the file, because it can be encrypted.
			_, rows, err := c.query(ctx, "SHOW RELAYLOG EVENTS IN ? FROM ? LIMIT ?, ?", name, from, skip, limit)
			if err != nil && limit > 1 { // the statements can be too long together
				limit = 1
				continue
			} else if err != nil {
				return false
			}
			for _, row := range rows {
				if kind, info := row[2], row[5]; kind == "Gtid" {
					begun = !strings.HasPrefix(info, "GTID") // BEGIN, or XA START
				} else if endsTransaction(kind, info, begun) {
					return false
				}
			}
			if len(rows) < limit {
				break
			}
			from = number(rows[len(rows)-1][1])
			skip = 1
		}
	}
	return seen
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
			file, at = nextLogFile(file), 4
			skip = 0
		} else if kind, info := rows[0][2], rows[0][5]; kind == "Gtid" { // such as "BEGIN GTID 0-1-5 cid=7"
			var g gtid
			_, info, _ = strings.Cut(info, "GTID ")
			_, err := fmt.Sscanf(info, "%d-%d-%d", &g.domain, &g.server, &g.number)
			return g, err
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
