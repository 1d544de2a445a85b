package mysql

import (
	"bytes"
	"context"
	"path/filepath"
	"regexp"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
	"murakumo/internal/database/service"
)

// This file finds out from logs why the server or mariadb-backup has failed.

// startupLog returns the file with the output of a server that was started without systemd.
func (p *process) startupLog() string { return filepath.Join(p.opts.DataDir, "startup.log") }

// queryErrorLog asks a running server for its error log, and returns "" if it has none. MySQL does
// not report it before it runs.
func (p *process) queryErrorLog(ctx context.Context, c *session) string {
	row, err := c.row(ctx, "SELECT @@global.log_error")
	if err != nil {
		return ""
	}
	return errorLogPath(p.opts.DataDir, row[0])
}

// errorLogPath returns the file that a value of log_error means, or "".
func errorLogPath(data, setting string) string {
	switch {
	case setting == "" || setting == "stderr":
		return ""
	case filepath.IsAbs(setting):
		return setting
	}
	return filepath.Join(data, setting)
}

// abortMessage is the last error of a server that gives up.
const abortMessage = "Aborting"

// beforeClients returns a log up to where the server accepts connections. After that, the log has
// untrusted input: names of refused logins and failed statements, including line breaks.
func beforeClients(log []byte) []byte {
	log, _, _ = bytes.Cut(log, []byte("ready for connections"))
	return log
}

// startError matches an error of the startup threads, after its time or after the program's name.
// MySQL writes a number and a subsystem before the text.
var startError = regexp.MustCompile(`^(?:[\d:.TZ+ -]+ [01]|\S+:) \[ERROR\] (?:\[\S+\] )*(.*)`)

// startErrors returns the first and the last informative error of the latest start that has any.
func startErrors(log []byte) (first, last string) {
	isNewStart := true
	for line := range bytes.Lines(beforeClients(log)) {
		var text string
		if match := startError.FindSubmatch(line); match != nil {
			text = strings.TrimSpace(string(match[1]))
		}
		switch {
		case text == "":
		case text == abortMessage:
			isNewStart = true
		case isNewStart:
			first, last, isNewStart = text, text, false
		default:
			last = text
		}
	}
	return first, last
}

// quoteErrors returns for people the errors of a start, or "". The first one mostly has the cause,
// and the others follow from it. But a server outlives some errors, so the last one is there, too.
func quoteErrors(log []byte) string {
	first, last := startErrors(log)
	if first == last {
		return last
	}
	first, _, _ = strings.Cut(first, " Please ") // it can advise to delete files
	return strings.TrimSuffix(first, ".") + "; last error: " + last
}

var (
	// withoutInnoDB matches the last error of a server whose InnoDB does not start.
	withoutInnoDB = regexp.MustCompile(`^(Unknown/unsupported storage engine: InnoDB|Data Dictionary initialization failed)`)
	// firstOfInnoDB matches InnoDB's first error, which has the reason, without its advice to
	// delete files.
	firstOfInnoDB = regexp.MustCompile(`\[ERROR\] (?:\[MY-\d+\] \[InnoDB\]|InnoDB:) (.+?)(?:\.? Please .*|\.)?\n`)
	// lostFiles matches errors about missing or damaged files.
	lostFiles = regexp.MustCompile(`(?i)not found|cannot find|missing|corrupt|space id|creating system tablespace|cannot create redo log`)
)

// explainFailedStart returns for people why the server does not start.
func explainFailedStart(log []byte) string {
	if needsEarlierLog(log) {
		return "its data need the binary log that they had before"
	}
	if text := innoDBError(log); text != "" {
		return "InnoDB: " + text
	}
	return quoteErrors(log)
}

// startLine matches any line of the startup threads, with its level and its text.
var startLine = regexp.MustCompile(`(?m)^[\d:.TZ+ -]+ [01] \[(\w+)\] (?:\[\S+\] )*(.*?)\.?$`)

// lastWarning returns the last line of a start if that is a warning, or "". MariaDB gives up after some, without an error.
func lastWarning(log []byte) string {
	lines := startLine.FindAllSubmatch(beforeClients(log), -1)
	if len(lines) == 0 || string(lines[len(lines)-1][1]) != "Warning" {
		return ""
	}
	return string(lines[len(lines)-1][2])
}

// needsEarlierLog reports whether the data came back without their binary log. MariaDB then advises
// a switch that guesses what was committed. Another host knows it, so the remedy here is a copy.
func needsEarlierLog(log []byte) bool {
	return bytes.Contains(beforeClients(log), []byte("--tc-heuristic-recover"))
}

// innoDBError returns why InnoDB has not started, or "" if the start has failed for another reason.
func innoDBError(log []byte) string {
	first := firstOfInnoDB.FindSubmatch(beforeClients(log))
	if _, last := startErrors(log); first == nil || !withoutInnoDB.MatchString(last) {
		return ""
	}
	return string(first[1])
}

// diagnoseFailedStart returns the fault of a server that does not start, and a second fault if it
// lacks files.
func (p *process) diagnoseFailedStart(failed service.FailedStart) problem.Faults {
	if warning := lastWarning(failed.Log); warning != "" && explainFailedStart(failed.Log) == "" {
		failed.Reason = "its last line is a warning: " + warning + "; " + failed.Reason
	}
	all := doesNotStart.With(startFailure{Product: p.install.productName(), Error: failed.Reason, Logs: failed.Sources})
	data := dataRebuild{Directory: p.opts.DataDir, Advice: p.opts.RebuildAdvice()}
	switch {
	case needsEarlierLog(failed.Log):
		all = append(all, recoveryNeedsLog.With(data)...)
	case lostFiles.MatchString(innoDBError(failed.Log)):
		all = append(all, filesLost.With(data)...)
	}
	return all
}

// unpackError returns for people why mbstream has failed. Its last line does not name a full disk.
func unpackError(output string) string {
	for line := range strings.Lines(output) {
		if fault.IsDiskFailure(line) {
			return strings.TrimSpace(line)
		}
	}
	return service.LastLine(output)
}

// backupError returns for people why mariadb-backup has failed. Its first error has the reason,
// such as a missing file. Its last line is about its threads.
func backupError(output string) string {
	for line := range strings.Lines(output) {
		for _, sign := range []string{"mariadb-backup: ", "mariabackup: ", "[ERROR] "} {
			before, text, found := strings.Cut(strings.TrimSpace(line), sign)
			isMessage := found && (before == "" || sign == "[ERROR] ")
			if isMessage && !strings.HasPrefix(text, "Warning") {
				return text
			}
		}
	}
	return optionError(output)
}
