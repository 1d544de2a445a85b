package mysql

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"murakumo/internal/database/datadir"
)

// This file reads the logs of MariaDB, to find out which transactions they have.

// hasTransactions reports whether a file of a binary log of MariaDB has transactions, or there were some before it.
func hasTransactions(file string) (has bool) {
	_, _ = readEvents(file, func(kind byte, event []byte) bool { // one that cannot be read has none
		has = kind == transaction || kind == earlier && binary.LittleEndian.Uint32(event[19:])<<4 > 0 // how many servers wrote some
		return !has
	})
	return has
}

// Kinds of events in a log of MariaDB.
const (
	transaction = 162 // begins one, and names it
	earlier     = 163 // begins a file, and names what was before it
)

// readEvents calls do with the beginning of each event in a log, and what follows it, until it returns false. cut reports that the end of the file is
// missing. Call it as the owner.
func readEvents(file string, do func(kind byte, event []byte) bool) (cut bool, err error) {
	f, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would wait here. Its size is 0
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	event := make([]byte, 512) // enough for the first words of a statement
	for at, length := int64(4), int64(0); at < info.Size(); at += length {
		n, err := f.ReadAt(event, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		clear(event[n:])
		if length = int64(binary.LittleEndian.Uint32(event[9:])); n < 19 || length < 19 || at+length > info.Size() {
			return true, nil
		}
		if !do(event[4], event) {
			break
		}
	}
	return false, nil
}

// checkReceived returns an error if a replica of MariaDB, which cannot read on in what it has received, has not applied whole transactions
// there: the disk has damaged them. After a power failure, only the end is missing.
func (c *session) checkReceived(ctx context.Context, r replication) error {
	state, err := c.logged(ctx)
	if err != nil {
		return err
	}
	files, err := c.relayLogs(ctx, r)
	if err != nil {
		return err
	}
	for _, f := range files {
		var missing *gtid // the first one that was not applied
		var cut, more bool
		if err := c.owner.Do(func() (err error) {
			cut, err = readEvents(f, func(kind byte, event []byte) bool {
				if kind != transaction {
					return true
				}
				g := gtid{uint64(binary.LittleEndian.Uint32(event[27:])), uint64(binary.LittleEndian.Uint32(event[5:])), binary.LittleEndian.Uint64(event[19:])}
				if more = missing != nil; !more && !covers(state, g) {
					missing = &g
				}
				return !more
			})
			return err
		}); err != nil {
			return err
		}
		if missing != nil && (more || !cut) {
			return fmt.Errorf("the disk has damaged %s, so %v cannot be applied, which this host may have confirmed: to copy the data again, %s", f, *missing, c.rebuild)
		}
	}
	return nil
}

// relayLogs returns the file of the relay log in which a replica of MariaDB is, and the later ones.
func (c *session) relayLogs(ctx context.Context, r replication) ([]string, error) {
	row, err := c.row(ctx, "SELECT coalesce(@@global.relay_log_basename, @@global.datadir)")
	if err != nil {
		return nil, err
	}
	current := r["Relay_Log_File"]
	files := numbered(c.owner, filepath.Join(filepath.Dir(row[0]), strings.TrimSuffix(current, filepath.Ext(current))))
	return slices.DeleteFunc(files, func(f string) bool { return parsePlace(filepath.Base(f)).compare(parsePlace(current)) < 0 }), nil
}

// isAtEnd reports whether the relay log of MariaDB has no whole transaction after the position up to which the replica has committed. The beginning
// of one can be there, which nobody has confirmed. What cannot be read proves nothing: the replica has just deleted that file, or stops with an error.
func (c *session) isAtEnd(ctx context.Context, r replication) bool {
	files, err := c.relayLogs(ctx, r)
	if err != nil {
		return false
	}
	at, seen, begun := number(r["Relay_Log_Pos"]), false, false
	for _, f := range files {
		name := filepath.Base(f)
		from := choose(name == r["Relay_Log_File"], at, 4)
		seen = seen || name == r["Relay_Log_File"]
		for skip, limit := 0, 256; ; {
			_, rows, err := c.query(ctx, "SHOW RELAYLOG EVENTS IN ? FROM ? LIMIT ?, ?", name, from, skip, limit) // the server reads it, because it can be encrypted
			if err != nil && limit > 1 {                                                                         // the statements can be too long together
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
			from, skip = number(rows[len(rows)-1][1]), 1
		}
	}
	return seen
}

// endsTransaction reports whether an event is the last one of a transaction. Without a beginning, a statement is a transaction of its own.
func endsTransaction(kind, info string, begun bool) bool {
	return kind == "Xid" || kind == "XA_prepare" || strings.HasPrefix(kind, "Query") && (!begun || info == "COMMIT" || info == "ROLLBACK")
}

// numbered returns the files of a log, as far as its owner can see them.
func numbered(owner datadir.Owner, log string) (files []string) {
	log = strings.NewReplacer(`\`, `\\`, "[", `\[`, "*", `\*`, "?", `\?`).Replace(log)
	_ = owner.Do(func() (err error) { files, err = filepath.Glob(log + ".[0-9]*"); return err }) // the pattern is valid
	return files
}

// nextTransaction returns the transaction with which a replica of MariaDB goes on. The server reads its relay log for that, because it can be
// encrypted. Each query returns one event, so the statements of the transaction are not read.
func (c *session) nextTransaction(ctx context.Context, r replication) (gtid, error) {
	file, at, skip := r["Relay_Log_File"], number(r["Relay_Log_Pos"]), 0
	for range 100 { // only the events that begin and end files come before it
		_, rows, err := c.query(ctx, "SHOW RELAYLOG EVENTS IN ? FROM ? LIMIT ?, 1", file, at, skip)
		if err != nil {
			return gtid{}, withoutMessage(err)
		}
		if skip++; len(rows) == 0 {
			ending := filepath.Ext(file)
			file, at, skip = fmt.Sprintf("%s.%06d", strings.TrimSuffix(file, ending), number(strings.TrimPrefix(ending, "."))+1), 4, 0
		} else if kind, info := rows[0][2], rows[0][5]; kind == "Gtid" { // such as "BEGIN GTID 0-1-5 cid=7"
			var g gtid
			_, info, _ = strings.Cut(info, "GTID ")
			_, err := fmt.Sscanf(info, "%d-%d-%d", &g.domain, &g.server, &g.number)
			return g, err
		}
	}
	return gtid{}, errors.New("the relay log has no further transaction")
}
