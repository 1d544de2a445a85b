package postgres

import (
	"slices"
	"strings"
	"testing"
)

func TestLogSize(t *testing.T) {
	const gb = 1 << 30
	for _, c := range []struct{ size, free, want uint64 }{
		{100 * gb, 50 * gb, 10 * gb}, {1000 * gb, 500 * gb, 16 * gb}, {100 * gb, 4 * gb, 2 * gb},
	} {
		if got := walKeepBytes(c.size, c.free); got != c.want {
			t.Errorf("a disk with %d GB, %d of them free, keeps %d GB", c.size/gb, c.free/gb, got/gb)
		}
	}
}

// The server has to show the setting as it was told. It shows 0 without a unit.
func TestKeep(t *testing.T) {
	for size, want := range map[uint64][]string{
		3 << 30: {"wal_keep_size", "3GB"}, 820 << 20: {"wal_keep_size", "820MB"},
		0: nil, // the disk is full, or does not tell its size
	} {
		if got := walKeepPair(size); !slices.Equal(got, want) {
			t.Errorf("%d bytes: %q, want %q", size, got, want)
		}
	}
}

// TestSmallDisk: the log can become larger than its disk. People hear of it before that is full.
func TestSmallDisk(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	for _, size := range []string{"64MB", "1000TB"} {
		for _, statement := range []string{"ALTER SYSTEM SET max_wal_size = '" + size + "'", "SELECT pg_reload_conf()::text"} {
			if _, err := s.SQL(t.Context(), statement); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.process.awaitReload(t.Context()); err != nil {
			t.Fatal(err)
		}
		if x, err := s.Examine(t.Context()); err != nil || strings.Contains(x.Mistake.String(), "the disk of pg_wal has") != (size == "1000TB") {
			t.Errorf("max_wal_size = %s: %q, %v", size, x.Mistake.String(), err)
		}
	}
}
