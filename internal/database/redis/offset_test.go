package redis

import (
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// All servers crash, and start from their append-only files. The primary has a write that the replica lacks.
// But its file lacks more of the stream, because the replica has rewritten its file later.
func TestOffsetAfterCrash(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "appendonly yes")
		newer, older := all[0], all[1]
		newer.choose()
		older.follow(newer)
		newer.want("0", "PUBLISH", "news", strings.Repeat("x", 10_000))
		newer.confirm("a")
		older.awaitRewrite()
		older.want("Background append only file rewriting started", "BGREWRITEAOF")
		older.awaitRewrite()
		older.kill()
		ok(t, newer.SetSyncGroup(t.Context(), 1, database.SyncGroup{}))
		newer.want("OK", "SET", "b", "1")
		written := newer.poll().Offset
		ok(t, needs.Poll(func() error {
			newer.poll()
			if stored, _ := parseNumber(newer.do("GET", offsetKey)); stored < written {
				return fmt.Errorf("the stored offset is %d, want %d", stored, written)
			}
			return nil
		}))
		newer.kill()

		var offsets []uint64
		for _, r := range all {
			r.start()
			halted, err := r.HaltReplication(t.Context())
			ok(t, err)
			offsets = append(offsets, halted.Offset)
		}
		newer.want("1", "GET", "b")
		older.want("", "GET", "b")
		if offsets[0] <= offsets[1] {
			t.Errorf("the older data would take over: their offset is %d, and that of the newer data %d", offsets[1], offsets[0])
		}
	})
}

// awaitRewrite waits until no rewrite of the append-only file runs or is due.
func (r *redis) awaitRewrite() {
	r.t.Helper()
	ok(r.t, needs.Poll(func() error {
		info := r.do("INFO", "persistence")
		if firstField(info, "aof_rewrite_in_progress") != "0" || firstField(info, "aof_rewrite_scheduled") != "0" {
			return fmt.Errorf("%s", info)
		}
		return nil
	}))
}
