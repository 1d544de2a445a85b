package mysql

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
		{`260102  3:04:05 [ERROR] mysqld got signal 11 ;`, service.Crash("signal 11 (SIGSEGV)")},
		{`2026-01-02T03:04:05Z UTC - mysqld got signal 6 ;`, service.Crash("signal 6 (SIGABRT)")},
		{`2026-01-02  3:04:05 0 [ERROR] InnoDB: Operating system error number 28 in a file operation.
2026-01-02  3:04:05 0 [ERROR] [FATAL] InnoDB: write("secret") returned OS error 128.`, service.Crash("no space left on device")},
		{`2026-01-02T03:04:05.000000Z 9 [ERROR] [MY-011072] [Server] Binary logging not possible. Message: secret`, service.Crash("its log has a fatal error")},
		{`2026-01-02  3:04:05 0 [ERROR] mariadbd: Disk full (secret); errno: 28
260102  3:04:05 [ERROR] mysqld got signal 11 ;`, service.Crash("signal 11 (SIGSEGV)")},
		{`2026-01-02  3:04:05 0 [Note] /usr/sbin/mariadbd (initiated by: unknown): Normal shutdown`, database.Ending{Kind: database.ShutDown}},
		{`2026-01-02T03:04:05.000000Z 0 [System] [MY-013172] [Server] Received SHUTDOWN from user <via user signal>.`, database.Ending{Kind: database.ShutDown}},
		{`2026-01-02  3:04:05 9 [Warning] Access denied for user 'secret'@'localhost'`, database.Ending{}},
	} {
		if got := parseEnding([]byte(c.log + "\n")); got != c.want {
			t.Errorf("%s:\ngot %+v, want %+v", c.log, got, c.want)
		}
	}
}
