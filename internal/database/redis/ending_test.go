package redis

import (
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// TestParseEnding: the first ending counts, and only known words leave the log.
func TestParseEnding(t *testing.T) {
	for _, c := range []struct {
		log  string
		want database.Ending
	}{
		{`7:M 02 Jan 2026 03:04:05.006 # Redis 7.0.15 crashed by signal: 11, si_code: 0`, service.Crash("signal 11 (SIGSEGV)")},
		{`7:M 02 Jan 2026 03:04:05.006 # valkey 9.0.0 crashed by signal: 7, si_code: 0`, service.Crash("signal 7 (SIGBUS)")},
		{`7:M 02 Jan 2026 03:04:05.006 # Error writing to the AOF file: No space left on device
7:M 02 Jan 2026 03:04:05.006 # Can't recover from AOF write error when the AOF fsync policy is 'always'. Exiting...`, service.Crash("no space left on device")},
		{`7:M 02 Jan 2026 03:04:05.006 # Out Of Memory allocating 4096 bytes!`, service.Crash("out of memory")},
		{`7:M 02 Jan 2026 03:04:05.006 # Redis is now ready to exit, bye bye...`, database.Ending{Kind: database.ShutDown}},
		{`9:C 02 Jan 2026 03:04:05.006 # Redis 7.0.15 crashed by signal: 11, si_code: 0`, database.Ending{}},
	} {
		if got := parseEnding([]byte(c.log + "\n")); got != c.want {
			t.Errorf("%s:\ngot %+v, want %+v", c.log, got, c.want)
		}
	}
}
