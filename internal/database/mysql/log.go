package mysql

import (
	"bytes"
	"context"
	"path/filepath"
	"regexp"
	"strings"
)

// startupLog has what a server prints that systemd does not start.
func (s *Server) startupLog() string { return filepath.Join(s.DataDir, "startup.log") }

// findLog asks a running server for the file with its log, "" if it has none. MySQL does not tell that before it runs.
func (s *Server) findLog(ctx context.Context, c *session) string {
	row, err := c.row(ctx, "SELECT @@global.log_error")
	if err != nil {
		return ""
	}
	return errorLog(s.DataDir, row[0])
}

// errorLog returns the file that a setting of log_error means, "" without one.
func errorLog(data, setting string) string {
	switch {
	case setting == "" || setting == "stderr":
		return ""
	case filepath.IsAbs(setting):
		return setting
	}
	return filepath.Join(data, setting)
}

// lastWord is the last error of a server that gives up.
const lastWord = "Aborting"

// beforeClients returns the beginning of a log, until the server accepts connections. After that, the log has what clients write: names of
// refused logins and failed statements, also with line ends.
func beforeClients(log []byte) []byte {
	log, _, _ = bytes.Cut(log, []byte("ready for connections"))
	return log
}

// startError finds an error of the threads that start a server, after its time, or after the name of the program. MySQL has a number and a subsystem
// before the text.
var startError = regexp.MustCompile(`^(?:[\d:.TZ+ -]+ [01]|\S+:) \[ERROR\] (?:\[\S+\] )*(.*)`)

// lastError returns the last error of a start that says something.
func lastError(log []byte) (found string) {
	for line := range bytes.Lines(beforeClients(log)) {
		var text string
		if match := startError.FindSubmatch(line); match != nil {
			text = string(match[1])
		}
		if text = strings.TrimSpace(text); text != lastWord && text != "" {
			found = text
		}
	}
	return found
}

// withoutInnoDB is the last error of a server whose InnoDB does not start, firstOfInnoDB the first one of InnoDB, which has the reason, without advice
// to delete something. lostFiles finds those about files that are missing or damaged.
var (
	withoutInnoDB = regexp.MustCompile(`^(Unknown/unsupported storage engine: InnoDB|Data Dictionary initialization failed)`)
	firstOfInnoDB = regexp.MustCompile(`\[ERROR\] (?:\[MY-\d+\] \[InnoDB\]|InnoDB:) (.+?)(?:\.? Please .*|\.)?\n`)
	lostFiles     = regexp.MustCompile(`(?i)not found|cannot find|missing|corrupt|space id|creating system tablespace|cannot create redo log`)
)

// lastError returns the same for people: why InnoDB does not start, and what to do if files are lost. If the data came back without their binary log,
// MariaDB advises to decide by a switch what was committed. Another host knows it.
func (s *Server) lastError(log []byte) (found string) {
	log = beforeClients(log)
	found = lastError(log)
	if bytes.Contains(log, []byte("--tc-heuristic-recover")) {
		found = "its data need the binary log that they had before: bring that back, or replace the data by those of another host: " + s.RebuildAdvice()
	} else if first := firstOfInnoDB.FindSubmatch(log); first != nil && withoutInnoDB.MatchString(found) {
		if found = "InnoDB: " + string(first[1]); lostFiles.MatchString(found) {
			found += ": if files in " + s.DataDir + " are lost or damaged, " + s.RebuildAdvice()
		}
	}
	return found
}

// toolError returns why mariadb-backup has failed, for people. Its first error has the reason, such as a file that is missing, and the last line is about its threads.
func toolError(output string) string {
	for line := range strings.Lines(output) {
		for _, sign := range []string{"mariadb-backup: ", "mariabackup: ", "[ERROR] "} {
			before, text, found := strings.Cut(strings.TrimSpace(line), sign)
			if found && (before == "" || sign == "[ERROR] ") && !strings.HasPrefix(text, "Warning") {
				return text
			}
		}
	}
	return refusedOptions(output)
}
