package postgres

import (
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// TestParseEnding: the first ending counts, and only known words and paths leave the log.
func TestParseEnding(t *testing.T) {
	for _, c := range []struct {
		log  string
		want database.Ending
	}{
		{`2026-01-02 03:04:05.006 CET [9] app@app PANIC:  could not write to file "pg_wal/secret": No space left on device
2026-01-02 03:04:05.007 CET [7] LOG:  server process (PID 9) was terminated by signal 6: Aborted`, service.Crash("no space left on device")},
		{`[9] ERROR:  could not extend file "base/5/1": No space left on device
[7] LOG:  client backend (PID 9) was terminated by signal 9: Killed`, service.Crash("one of its processes got signal 9 (SIGKILL)")},
		{`[7] LOG:  checkpointer process (PID 9) exited with exit code 2`, service.Crash("one of its processes exited with status 2")},
		{`[9] PANIC:  could not open file "/data/global/pg_control": No such file or directory secret`,
			service.Crash(`could not open file "/data/global/pg_control": No such file or directory`)},
		{`[9] PANIC:  could not open file "$(a secret)": Permission denied`, service.Crash("permission denied")},
		{`[9] PANIC:  secret`, service.Crash("its log has a PANIC")},
		{`[9] FATAL:  terminating connection due to unexpected postmaster exit`, service.Crash()},
		{`[7] LOG:  received fast shutdown request`, database.Ending{Kind: database.ShutDown}},
		{`[7] LOG:  background worker "logical replication launcher" (PID 9) exited with exit code 1`, database.Ending{}},
		{`[9] STATEMENT:  SELECT 'PANIC:  No space left on device'`, database.Ending{}},
	} {
		if got := parseEnding([]byte(c.log + "\n")); got != c.want {
			t.Errorf("%s:\ngot %+v, want %+v", c.log, got, c.want)
		}
	}
}
