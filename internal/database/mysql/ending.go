package mysql

import (
	"regexp"
	"strings"
	"syscall"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/clue"
)

// This file reads from the error log why the server has ended. Clients can write whole lines there,
// so a line only chooses among known words.

var (
	fatalSignal = regexp.MustCompile(`\S+ got signal (\d+) ?;`)
	// givesUp matches the last error of a server that ends itself.
	givesUp        = regexp.MustCompile(`\[ERROR\].*(\[FATAL\]|Assertion failure|Binary logging not possible|Server is being stopped)`)
	normalShutdown = regexp.MustCompile(`\[(Note|System)\].*(Normal shutdown|Received SHUTDOWN from user)`)
	// InnoDB reports some errors of the system only by their number.
	diskFullNumber = regexp.MustCompile(`(?i)\b(error|errno|errcode)( number)?:? 28\b`)
)

// abortSignal is the signal with which a server ends itself after an error.
const abortSignal = "6"

// parseEnding returns the first ending in a log.
func parseEnding(log []byte) (found database.Ending) {
	lastError := ""
	for line := range strings.Lines(string(log)) {
		if err := systemErrorIn(line); err != "" {
			lastError = err
		}
		signal := fatalSignal.FindStringSubmatch(line)
		switch {
		case signal != nil && signal[1] != abortSignal:
			return service.Crash(service.Signal(signal[1]))
		case signal != nil:
			return service.Crash(lastError, service.Signal(abortSignal))
		case givesUp.MatchString(line):
			return service.Crash(lastError, "its log has a fatal error")
		case normalShutdown.MatchString(line):
			return database.Ending{Kind: database.ShutDown}
		}
	}
	return found
}

// systemErrorIn returns the error of the system that a line reports, or "".
func systemErrorIn(line string) string {
	switch {
	case !strings.Contains(line, "[ERROR]"):
		return ""
	case diskFullNumber.MatchString(line):
		return syscall.ENOSPC.Error()
	}
	return clue.SystemError(line)
}
