package mysql

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"murakumo/internal/database/datadir"
)

// This file parses the files of binary logs and relay logs.

// firstEventAt is the offset of the first event in each file.
const firstEventAt = 4

// Event types.
const (
	queryEvent    = 2
	stopEvent     = 3   // ends the last file when the server shuts down
	tableMapEvent = 19  // precedes changed rows
	gtidEvent     = 162 // MariaDB: begins a transaction, and has its GTID
	gtidListEvent = 163 // MariaDB: begins a file, and lists the GTIDs before it

	rotateEvent          = 4
	formatEvent          = 15  // begins a file, and describes its events
	mySQLGTIDEvent       = 33  // MySQL: begins a transaction, and has its GTID
	anonymousGTIDEvent   = 34  // MySQL: begins a transaction without a GTID
	taggedGTIDEvent      = 42  // MySQL: begins a transaction whose GTID has a tag
	checkpointEvent      = 161 // MariaDB: names the oldest file that crash recovery needs
	startEncryptionEvent = 164 // MariaDB: the remaining events are encrypted
)

// readEvents calls do for each event of a log file, until do returns false. event has the start of
// the event, and the bytes after a short one. cut reports that the file is truncated. Call it as
// the owner of the data.
func readEvents(file string, do func(kind byte, event []byte) bool) (cut bool, err error) {
	f, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would block here; its size is 0
	if err != nil {
		return false, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false, err
	}
	event := make([]byte, 512) // enough for the first words of a statement
	for at, length := int64(firstEventAt), int64(0); at < info.Size(); at += length {
		n, err := f.ReadAt(event, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		clear(event[n:])
		length = int64(binary.LittleEndian.Uint32(event[9:]))
		if n < 19 || length < 19 || at+length > info.Size() {
			return true, nil
		}
		if !do(event[4], event) {
			break
		}
	}
	return false, nil
}

// readTail returns the last bytes of a log file: enough for an event that names a file. Call it as
// the owner of the data.
func readTail(file string) ([]byte, error) {
	f, err := datadir.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	tail := make([]byte, min(info.Size(), 1024))
	_, err = f.ReadAt(tail, info.Size()-int64(len(tail)))
	return tail, err
}

// endsWithStop reports whether the tail of a log file is a stopEvent, with or without a checksum.
func endsWithStop(tail []byte) bool {
	const headerSize = 19
	return slices.ContainsFunc([]int{headerSize, headerSize + crc32.Size}, func(length int) bool {
		event := tail[max(0, len(tail)-length):]
		return len(event) == length && event[4] == stopEvent && int(binary.LittleEndian.Uint32(event[9:])) == length
	})
}

// endsWithName reports whether the tail of a log file names the next file, with or without a checksum.
func endsWithName(tail []byte, next string) bool {
	beforeChecksum := tail[:max(0, len(tail)-crc32.Size)]
	return strings.HasSuffix(string(tail), next) || strings.HasSuffix(string(beforeChecksum), next)
}

// gtidOfEvent returns the GTID in a gtidEvent.
func gtidOfEvent(event []byte) gtid {
	return gtid{
		domain: uint64(binary.LittleEndian.Uint32(event[27:])),
		server: uint64(binary.LittleEndian.Uint32(event[5:])),
		number: binary.LittleEndian.Uint64(event[19:]),
	}
}

// hasTransactions reports whether a MariaDB binary log file, or a file before it, has transactions.
func hasTransactions(file string) (has bool) {
	_, _ = readEvents(file, func(kind byte, event []byte) bool { // an unreadable file has none
		hasEarlier := kind == gtidListEvent && binary.LittleEndian.Uint32(event[19:])<<4 > 0 // the number of GTIDs
		has = kind == gtidEvent || hasEarlier
		return !has
	})
	return has
}

// statementText returns the start of the statement in an event, or "" if it has none. Variables and
// a database name precede the statement.
func statementText(kind byte, event []byte) string {
	const (
		databaseLengthAt  = 27
		variablesLengthAt = 30
		headerSize        = 32
	)
	if kind != queryEvent {
		return ""
	}
	variablesLength := int(binary.LittleEndian.Uint16(event[variablesLengthAt:]))
	at := headerSize + variablesLength + int(event[databaseLengthAt]) + 1
	event = withoutChecksum(event)
	return string(event[min(at, len(event)):])
}

// withoutChecksum returns an event up to the end of its statement. The bytes after it can look like
// more letters of the last word.
func withoutChecksum(event []byte) []byte {
	length := int(binary.LittleEndian.Uint32(event[9:]))
	if length > len(event) { // only its beginning was read
		return event
	}
	end := length - crc32.Size
	if end >= 0 && crc32.ChecksumIEEE(event[:end]) == binary.LittleEndian.Uint32(event[end:]) {
		return event[:end]
	}
	return event[:length] // binlog_checksum = NONE
}

// logFiles returns the numbered files of a log, as far as the owner of the data can see them.
func logFiles(owner datadir.Owner, log string) (files []string) {
	log = strings.NewReplacer(`\`, `\\`, "[", `\[`, "*", `\*`, "?", `\?`).Replace(log)
	_ = owner.Do(func() (err error) { // the pattern is valid
		files, err = filepath.Glob(log + ".[0-9]*")
		return err
	})
	return slices.DeleteFunc(files, func(file string) bool { return !endsWithNumber(file) })
}

// endsWithNumber reports whether a name is that of a file with events. Since 11.4, MariaDB has an index
// beside each file of the binary log, such as log.000001.idx.
var endsWithNumber = regexp.MustCompile(`\.\d+$`).MatchString
