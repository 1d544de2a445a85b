package postgres

import (
	"bytes"
	"cmp"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"murakumo/internal/database/datadir"
	"murakumo/internal/lib/clue"
)

// This file explains a failed start whose error log.go does not know. The log only chooses one of
// the messages that are compiled into the server's program. The words come from the program, without
// their arguments, so they have no secret and nothing that a client has written.

// explainStart returns why a log says that the server does not start, or "".
func (h *installation) explainStart(log []byte) string {
	if known := lastError(log); known != "" {
		return known
	}
	if text := fatalError(log); text != "" {
		return withoutArguments(text, h.readProgram())
	}
	return ""
}

// maxProgram is how much of the program is read. It has about 10 MB; symbols come after the messages.
const maxProgram = 32 << 20

// readProgram returns the server's program, or nil. It has just run, so the kernel has it in memory.
func (h *installation) readProgram() (program []byte) {
	_ = h.owner.Do(func() error {
		f, err := datadir.Open(filepath.Join(h.programs, "postgres"))
		if err != nil {
			return err
		}
		defer f.Close()
		program, err = io.ReadAll(io.LimitReader(f, maxProgram))
		return err
	})
	return program
}

var (
	// linePID finds the process in the prefix of a line, as PostgreSQL and the distributions set it.
	linePID = regexp.MustCompile(`^[^\[]*\[(\d+)[\]-]`)
	// ofSession finds an error with a user and a database in its prefix, as the distributions set it.
	ofSession = regexp.MustCompile(`\S@\S+ FATAL: `)
	// startupEnd matches the postmaster's message about the process that replays the WAL.
	startupEnd = regexp.MustCompile(`^startup process \(PID (\d+)\) (exited|was terminated)`)
)

// fatalError returns the error that has ended the postmaster or the startup process, or "". Errors
// of other processes, such as a refused login, have the same severity, but end no server.
func fatalError(log []byte) (found string) {
	errorOf := map[string]string{} // by process
	processes := map[string]bool{}
	var pid string
	for line := range bytes.Lines(log) {
		prefix := linePID.FindSubmatch(line)
		if prefix == nil {
			continue
		}
		for severity, text := range messages(line) {
			pid = string(prefix[1])
			processes[pid] = true
			switch end := startupEnd.FindStringSubmatch(text); {
			case strings.HasPrefix(text, "the database system is "): // the response to an early client
			case severity == "FATAL" || severity == "PANIC":
				errorOf[pid] = text
			case severity != "LOG":
			case end != nil:
				found = errorOf[end[1]]
			case text == "database system is shut down":
				found = cmp.Or(errorOf[pid], found)
			}
		}
	}
	if len(processes) == 1 && !ofSession.Match(log) { // a postmaster that ends early logs nothing after its error
		return errorOf[pid]
	}
	return found
}

// argument matches a placeholder in a format of printf.
var argument = regexp.MustCompile(`%[-+#\d.*]*[hlz]*[a-zA-Z]`)

// withoutArguments returns the format in a program that has most in common with a message, or "".
// Its arguments are "…", except for a known error of the system.
func withoutArguments(message string, program []byte) string {
	const minStart = 4 // a format such as "%s: %s" fits by chance
	start := []byte(message[:min(len(message), minStart)])
	best, bestLength := "", 0
	for constant := range bytes.SplitSeq(program, []byte{0}) {
		if !bytes.HasPrefix(constant, start) {
			continue
		}
		format := string(constant)
		words := argument.Split(format, -1)
		length := len(strings.Join(words, ""))
		for i := range words {
			words[i] = regexp.QuoteMeta(words[i])
		}
		if fits, _ := regexp.MatchString("^"+strings.Join(words, ".*")+"$", message); fits && length > bestLength {
			best, bestLength = format, length
		}
	}
	return argument.ReplaceAllStringFunc(best, func(placeholder string) string {
		if placeholder == "%m" {
			return cmp.Or(clue.SystemError(message), "…")
		}
		return "…"
	})
}
