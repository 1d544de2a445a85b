package postgres

import (
	"fmt"
	"slices"
	"testing"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/testkit/needs"
)

// TestSupplies: other hosts learn of a slot and its plugin, and of a change that waits for a restart.
func TestSupplies(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	before := s.examined(t)
	s.must(t, "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')", "SELECT pg_create_physical_replication_slot('backup')",
		"ALTER SYSTEM SET shared_buffers = '17MB'", "ALTER SYSTEM SET work_mem = '5MB'")
	var x dbreport.Examination
	if err := needs.Poll(func() error { // on a busy machine, one examination does not reach all databases
		if x = s.examined(t); !x.Has["the library pgoutput"] {
			return fmt.Errorf("the data need %v", x.Has)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	if got := before.Fails(x, nil, nil); got != "it lacks the logical replication slot feed" || x.Supplies.Loaded == nil {
		t.Errorf("a server without the slot fails clients because %q; the primary has %+v", got, x.Supplies)
	}
	next, err := s.NextStart(t.Context())
	if err != nil || !slices.Contains(next.Changed, "shared_buffers") || slices.Contains(next.Changed, "work_mem") || next.Settings.Sizes["shared_buffers"] != "17MB" {
		t.Errorf("the next start has %+v, %v", next, err)
	}
}

func TestPreloaded(t *testing.T) {
	running := libraryNames(`auto_explain, "$libdir/timescaledb.so",pg_stat_statements`)
	inFiles := libraryNames("timescaledb,auto_explain")
	used := map[string]bool{"the library timescaledb-2.17": true, "the library pg_stat_statements": true}
	const want = "map[the library auto_explain:false the library pg_stat_statements:false the library timescaledb:true]"
	if got := fmt.Sprint(preloaded(running, inFiles, used)); got != want {
		t.Error(got)
	}
}
