package postgres

import (
	"cmp"
	"errors"
	"iter"
	"regexp"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
)

// This file explains failures from the server log. The log is untrusted input: clients can write
// any text there, also whole lines. So no decision depends on it, and only messages that are known
// to contain no statement and no value leave this file. log_fatal.go explains the other failed starts.

// entry finds the severity and the message in a line. The continuation lines of a statement begin
// with a tab. A verbose log has an error code.
var entry = regexp.MustCompile(`^(?:[^\t].*?)??\b([A-Z]{3,9}):  (?:[0-9A-Z]{5}: )?(.*)`)

// messages returns the severity and the text of each entry of a log.
func messages(log []byte) iter.Seq2[string, string] {
	return func(yield func(severity, text string) bool) {
		for line := range strings.Lines(string(log)) {
			if found := entry.FindStringSubmatch(line); found != nil && !yield(found[1], found[2]) {
				return
			}
		}
	}
}

// messageMatcher returns a function that returns the prefix of a text that matches one of the
// patterns, or "". In a pattern, FILE stands for a quoted path, and REASON for an optional system
// error.
func messageMatcher(patterns ...string) func(text string) string {
	return regexp.MustCompile(strings.NewReplacer(
		"FILE", `"[\w./@+-]{1,200}"`,
		"REASON", `(: (No such file or directory|Permission denied|Operation not permitted|No space left on device|Read-only file system|Input/output error|Cannot allocate memory|Too many open files))?`,
	).Replace(`^(` + strings.Join(patterns, "|") + `)`)).FindString
}

var (
	// lostWAL finds the error of a server whose WAL is gone, for example with its disk.
	lostWAL = messageMatcher(`required WAL directory FILE does not exist`, `could not locate (a valid|required) checkpoint record`)
	// startError finds other reasons why a server exits.
	startError = messageMatcher(
		`could not (access|create|fsync|load|open|read|remove old|stat|write|write to) ((configuration|lock|log|private key|root certificate|server certificate) )?(file|directory|library) FILEREASON`,
		`could not (create any (TCP/IP|Unix-domain) sockets|create (shared memory segment|semaphores)|map anonymous shared memory)REASON`,
		`could not load [\w./-]*pg_hba\.conf`,
		`(data directory|private key file|lock file) FILE (does not exist|has invalid permissions|has wrong ownership|has group or world access|already exists|is empty)`,
		`directory FILE (does not exist|already in use as a tablespace)`, // a replica replays CREATE TABLESPACE
		`could not set permissions on directory FILEREASON`,
		`configuration file FILE contains errors`,
		`database files are incompatible with server`,
		`recovery aborted because of insufficient parameter settings`,
		`hot standby is not possible`,
		`WAL (streaming \("?max_wal_senders"? > 0\) requires "?wal_level"? (to be )?"replica" or "logical"|archival cannot be enabled when "?wal_level"? is "minimal")`,
		`"(min|max)_wal_size" must be at least twice "wal_segment_size"`,
		`using recovery command file FILE is not supported`,
		`recovery (target timeline \d+ does not exist|ended before configured recovery target was reached)`,
		`requested timeline \d+ (is not a child of this server's history|does not contain minimum recovery point)`,
		`according to history file, WAL location [0-9A-F/]+ belongs to timeline \d+`,
		`WAL (contains references to invalid pages|ends before (end of online backup|consistent recovery point))`,
		`logical replication slot FILE exists, but "?wal_level"? < "?(logical|replica)"?`,
		`too many replication slots active before shutdown`)
	// wrongLine finds the message that precedes the error about a configuration file.
	wrongLine = messageMatcher(`(unrecognized configuration parameter FILE|syntax error) in file FILE line \d+`,
		`invalid value for parameter FILE`,
		`could not open configuration (file|directory) FILEREASON`)
	// lowerSetting finds the detail that names the limit with which a replica does not start.
	lowerSetting = messageMatcher(`(` + strings.Join(limits, "|") + `) = \d{1,10} is a lower setting than on the primary server, where its value was \d{1,10}`)
	// refusal finds in the journal why Debian's program starts no server.
	refusal = messageMatcher(`Error: (invalid line \d+ in [\w./@+-]+|[\w./@+-]+ is not accessible or does not exist|Port conflict|Config owner \S+ and data owner \S+ do not match)`)
	// streamError finds why the WAL receiver has exited, and streamReason finds the cause that the
	// system or the primary reported.
	streamError = messageMatcher(`could not (connect to the primary server|(receive data from|send data to) WAL stream|start WAL streaming)`,
		`database system identifier differs between the primary and standby`, `highest timeline \d+ of the primary is behind recovery timeline \d+`,
		`could not (create|fsync|open|write to) file FILEREASON`)
	streamReason = regexp.MustCompile(segmentRemoved + "|" + notReached + "|" + loginRejected + "|" + noFreeConnection).FindString
)

// The causes that streamReason finds, by kind.
const (
	segmentRemoved = `requested WAL segment [0-9A-F]{24} has already been removed`
	notReached     = `Connection (refused|timed out)|timeout expired|No route to host|Network is unreachable|` +
		`server closed the connection unexpectedly|the database system is (starting up|shutting down)`
	loginRejected    = `password authentication failed|no pg_hba\.conf entry|pg_hba\.conf rejects`
	noFreeConnection = `exceeds "?max_wal_senders"?|too many clients`
)

var (
	isSegmentRemoved   = regexp.MustCompile(segmentRemoved).MatchString
	isNotReached       = regexp.MustCompile(notReached).MatchString
	isLoginRejected    = regexp.MustCompile(loginRejected).MatchString
	isNoFreeConnection = regexp.MustCompile(noFreeConnection).MatchString
)

// lastError returns the last known reason in a log why the server has exited or was not started, or
// "".
func lastError(log []byte) string {
	found, _ := findLastError(log)
	return found
}

// findLastError returns the result of lastError, and whether that error is about missing WAL.
func findLastError(log []byte) (found string, isWALLost bool) {
	before := ""
	for severity, text := range messages(log) {
		switch {
		case severity == "LOG":
			before = cmp.Or(wrongLine(text), before)
		case severity == "DETAIL" && strings.HasSuffix(found, "insufficient parameter settings") && lowerSetting(text) != "":
			found += ": " + lowerSetting(text)
		case severity != "FATAL" && severity != "PANIC":
		case lostWAL(text) != "":
			found = lostWAL(text)
		case strings.HasPrefix(startError(text), "configuration file ") && before != "":
			found = before + ": " + startError(text)
		default:
			found = cmp.Or(startError(text), found)
		}
	}
	for line := range strings.Lines(string(log)) {
		found = cmp.Or(found, strings.TrimPrefix(refusal(line), "Error: "))
	}
	return found, lostWAL(found) != ""
}

// silence returns why a replica receives nothing from its primary, or nil if the server log has no
// known reason.
func (fo *follower) silence() problem.Faults {
	joined := fo.logAtFollow.Load()
	if joined == nil {
		return nil
	}
	var what, cause string
	for severity, text := range messages(joined.Read()) {
		if found := streamError(text); severity == "FATAL" && found != "" {
			what, cause = found, streamReason(text)
		}
	}
	message := strings.TrimSuffix(what+": "+cause, ": ")
	failure := problem.Failure{Error: errors.New(message)}
	switch {
	case what == "":
		return nil
	case isSegmentRemoved(cause):
		return fo.deletedWALFault(message)
	case isNotReached(cause):
		return fault.PrimaryUnreachable.With(failure)
	case isLoginRejected(cause):
		return fault.ReplicaRefused.With(failure)
	case isNoFreeConnection(cause):
		return primaryFull.With(serverMessage{Error: message})
	case fault.IsDiskFailure(what):
		return fault.DiskUnwritable.With(failure)
	}
	return fault.Unforeseen.With(failure)
}

// deletedWALFault returns the fault of a replica whose primary has deleted WAL that it needs.
func (fo *follower) deletedWALFault(message string) problem.Faults {
	switch result := fo.archive.lastResult(); {
	case result == nil:
		return fault.LogGone.With(problem.Failure{Error: errors.New(message)})
	case *result == "":
		return walFromArchive.With(serverMessage{Error: message})
	default:
		return restoreFails.With(restoreError{Error: message, Failure: *result})
	}
}
