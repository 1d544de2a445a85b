package mysql

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// This file names what somebody has run on a replica. A statement such as FLUSH changes no row, but it is a transaction that the primary lacks, and
// only rewriting the binary log would remove it. So the replica needs a copy, and people learn how to avoid the next one.

// Kinds of events in the binary logs of both servers.
const (
	query    = 2
	tableMap = 19 // precedes changed rows
)

// maintenance matches the statements that change no row and have a form that is not logged. Only these words are shown: others can be secret.
var maintenance = regexp.MustCompile(`(?i)^\s*(FLUSH|ANALYZE|OPTIMIZE|REPAIR)\s+([a-z_]{1,20})\b`)

// ownStatement is the last result of lastOwn, with the transactions that were named then. Reading a log can take seconds.
type ownStatement struct {
	mu       sync.Mutex
	of, text string
}

// advice returns what follows the end of a sentence if the last thing that this server has logged itself is maintenance, otherwise "".
// own identifies the transactions that the caller is about.
func (c *session) advice(ctx context.Context, own string) string {
	c.own.mu.Lock()
	defer c.own.mu.Unlock()
	if c.own.of != own {
		row, err := c.row(ctx, "SELECT @@global.log_bin_basename, @@global.server_id")
		if err != nil {
			return ""
		}
		c.own.of, c.own.text = own, ""
		if words, at := c.lastOwn(row[0], uint32(number(row[1]))); words != nil {
			c.own.text = fmt.Sprintf(". The last statement that this server has logged itself is %[1]s %[2]s, at %[3]s. It changes no row, but counts as a write: "+
				"on replicas use %[1]s LOCAL %[2]s, and the option --skip-write-binlog of %[4]s",
				strings.ToUpper(words[1]), strings.ToUpper(words[2]), at.Format(time.DateTime), c.either("mariadb-check", "mysqlcheck"))
		}
	}
	return c.own.text
}

// maxLogs is how many files of the binary log lastOwn reads.
const maxLogs = 3

// lastOwn returns what maintenance matches of the last statement of a server in a binary log, and its time. It returns nil for any other
// statement, for rows, and for a log that is encrypted.
func (c *session) lastOwn(log string, server uint32) (words []string, at time.Time) {
	files := numbered(c.owner, log)
	for _, file := range slices.Backward(files[max(0, len(files)-maxLogs):]) {
		found := false
		_ = c.owner.Do(func() error { // without the log, the problem has no statement
			_, err := readEvents(file, func(kind byte, event []byte) bool {
				if (kind == query || kind == tableMap) && binary.LittleEndian.Uint32(event[5:]) == server {
					found, words, at = true, maintenance.FindStringSubmatch(textOf(kind, event)), time.Unix(int64(binary.LittleEndian.Uint32(event)), 0)
				}
				return true
			})
			return err
		})
		if found {
			break
		}
	}
	return words, at
}

// textOf returns the beginning of the statement in an event, "" if it has none. Variables and the name of a database come before it.
func textOf(kind byte, event []byte) string {
	const database, variables, fixed = 27, 30, 32 // the places of two lengths, and the end of them
	if kind != query {
		return ""
	}
	at := fixed + int(binary.LittleEndian.Uint16(event[variables:])) + int(event[database]) + 1
	event = withoutChecksum(event)
	return string(event[min(at, len(event)):])
}

// withoutChecksum returns an event up to the end of its statement. What follows can look like more letters of the last word.
func withoutChecksum(event []byte) []byte {
	length := int(binary.LittleEndian.Uint32(event[9:]))
	if length > len(event) { // only its beginning was read
		return event
	}
	if end := length - crc32.Size; end >= 0 && crc32.ChecksumIEEE(event[:end]) == binary.LittleEndian.Uint32(event[end:]) {
		return event[:end]
	}
	return event[:length] // binlog_checksum = NONE
}
