package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestIdleDatabase: the arbiter's disk gets writes while clients write to a database, and then rests.
// The logs of PostgreSQL and Redis grow all the same.
func TestIdleDatabase(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	const rest = 30 * time.Second // several probes of the disk, and several pings of Redis
	for name, server := range map[string]func(*testing.T, *lab, int) dataServer{
		"PostgreSQL": postgresServer, "MariaDB": newMariaDB, "Redis": newRedisData,
	} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			d := newDatabases(t, 0, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, server, "")
			defer d.keepFailed(t)
			d.firstStart(t)
			d.writeRows(t)
			d.healthyPair(t)
			lastWrite := func() time.Time {
				info, err := os.Stat(filepath.Join(d.data[0].dir, "lib", "murakumo", "arbiter.db"))
				must(t, err)
				return info.ModTime()
			}
			settled := time.Now().Add(5 * time.Second)
			until(t, "the arbiter stores a position", settle, func() string {
				return either(lastWrite().Before(settled), "it has not")
			})
			d.writers.stop()
			until(t, "the arbiter rests", 3*rest, func() string {
				since := time.Since(lastWrite())
				return either(since < rest, "its last write is "+since.String()+" old")
			})
		})
	}
}
