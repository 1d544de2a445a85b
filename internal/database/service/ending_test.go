package service

import (
	"testing"

	"murakumo/internal/database"
)

// TestEndingInJournal: the first failure of the unit counts, and no text of the journal is passed on.
func TestEndingInJournal(t *testing.T) {
	const exit = "mariadb.service: Main process exited, "
	for lines, want := range map[string]database.Ending{
		exit + "code=killed, status=9/KILL\n" + exit + "code=exited, status=1/FAILURE":       Crash("signal 9 (SIGKILL)"),
		exit + "code=dumped, status=11/SEGV secret":                                          Crash("signal 11 (SIGSEGV)"),
		exit + "code=exited, status=7/NOTRUNNING":                                            Crash("exit status 7"),
		exit + "code=killed, status=9/KILL\nmariadb.service: Failed with result 'oom-kill'.": Crash(outOfMemory),
		exit + "code=exited, status=0/SUCCESS":                                               {},
		"Access denied for user '" + exit + "code=killed, status=9/KILL'":                    {},
	} {
		if got := endingInJournal([]byte(lines + "\n")); got != want {
			t.Errorf("%s:\ngot %+v, want %+v", lines, got, want)
		}
	}
}

// TestEndingOfFirstRun: a start that fails after a stop is no crash of the server that was stopped.
func TestEndingOfFirstRun(t *testing.T) {
	const (
		stop      = "Stopping redis-server.service - Advanced key-value store...\n"
		endsWell  = "redis-server.service: Deactivated successfully.\n"
		killed    = "redis-server.service: Main process exited, code=killed, status=9/KILL\nredis-server.service: Failed with result 'timeout'.\n"
		nextFails = "redis-server.service: Main process exited, code=exited, status=1/FAILURE\nredis-server.service: Failed with result 'oom-kill'.\n"
	)
	for lines, want := range map[string]database.Ending{
		stop + endsWell + nextFails: {Kind: database.ShutDown},
		endsWell + nextFails:        {},
		stop + killed + nextFails:   Crash("signal 9 (SIGKILL)"),
	} {
		if got := endingInJournal(firstRun([]byte(lines))); got != want {
			t.Errorf("%s:\ngot %+v, want %+v", lines, got, want)
		}
	}
}

// TestMostPrecise: systemd adds the signal to a crash, and does not turn a shutdown into one.
func TestMostPrecise(t *testing.T) {
	killed, shutDown := endingOfUnit(map[string]string{"ExecMainCode": "2", "ExecMainStatus": "9"}), database.Ending{Kind: database.ShutDown}
	if got := mostPrecise(Crash(), shutDown, killed); got != Crash("signal 9 (SIGKILL)") {
		t.Errorf("a crash without a reason: %+v", got)
	}
	if got := mostPrecise(database.Ending{}, shutDown, killed); got != shutDown {
		t.Errorf("a shutdown: %+v", got)
	}
}
