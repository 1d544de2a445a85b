package postgres

import (
	"regexp"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
	"murakumo/internal/lib/clue"
)

// This file reads from the server log why the server has ended. See log.go for how far to trust it.

var (
	// processEnd matches the postmaster's message about a process whose end stops the server.
	processEnd = regexp.MustCompile(`^[\w "-]+ \(PID \d+\) (?:was terminated by signal (\d+)|exited with exit code ([2-9]|\d{2,3})\b)`)
	// The daemon itself ends a server with an immediate shutdown, also what a crash has left of it.
	shutdownRequest = messageMatcher(`received (smart|fast) shutdown request`)
	postmasterExit  = messageMatcher(`terminating connection due to unexpected postmaster exit`)
	// unusableFile finds an error that says nothing without its file, unlike one of the whole disk.
	unusableFile = messageMatcher(`could not (access|create|fsync|open|read|remove|stat|write to) (file|directory) FILE: (No such file or directory|Permission denied)`)
)

// parseEnding returns the first ending in a log.
func parseEnding(log []byte) (found database.Ending) {
	for severity, text := range messages(log) {
		end := processEnd.FindStringSubmatch(text)
		switch {
		case severity == "PANIC":
			return service.Crash(unusableFile(text), clue.SystemError(text), "its log has a PANIC")
		case severity == "FATAL" && postmasterExit(text) != "": // systemd may know why
			return service.Crash()
		case severity != "LOG":
		case end != nil:
			return service.Crash(processFailure(end[1], end[2]))
		case shutdownRequest(text) != "":
			return database.Ending{Kind: database.ShutDown}
		}
	}
	return found
}

// processFailure returns words for the signal or the exit status of a process, or "".
func processFailure(signal, status string) string {
	switch {
	case status != "":
		return "one of its processes exited with status " + status
	case service.Signal(signal) != "":
		return "one of its processes got " + service.Signal(signal)
	}
	return ""
}
