package mysql

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// TestSkipOptions: an administrator has restarted the server as the guides for a lost password advise.
func TestSkipOptions(t *testing.T) {
	s, options := newAlone(t, func() []netip.Addr { return nil })
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	restart := func(lines string, want ...problem.Code) database.Status {
		t.Helper()
		own := filepath.Join(filepath.Dir(options), "conf.d", "own.cnf")
		if err := os.WriteFile(own, []byte("[mysqld]\n"+lines), 0o644); err != nil {
			t.Fatal(err)
		}
		kill(t, s)
		s.begin(t)
		if got, err := s.readiness.check(t.Context()); err != nil || !slices.Equal(got.Codes(), want) {
			t.Errorf("with %q, it is not ready because of %q, want %v: %v", lines, got.String(), want, err)
		}
		if x, err := s.Examine(t.Context()); err != nil || !slices.Equal(x.Mistake.Codes(), want) {
			t.Errorf("with %q, the examination finds %q, want %v: %v", lines, x.Mistake.String(), want, err)
		}
		st, err := s.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return st
	}

	both := []problem.Code{skipsGrants.Code, skipsNetworking.Code}
	restart("skip-grant-tables\nskip-networking\n", choose(s.install.maria, both, both[:1])...)
	if _, err := s.HaltReplication(t.Context()); !skipsGrants.In(problem.FaultsIn(err)) {
		t.Errorf("the halt returns %v", err)
	}
	if err := s.Ready(t.Context()); !skipsGrants.In(problem.FaultsIn(err)) {
		t.Errorf("--adopt says %v", err)
	}

	t.Log("no other host dials the port 0")
	st := restart("skip-networking\n", skipsNetworking.Code)
	peer := database.Source{Host: s.Self, PositionReport: st.PositionReport()}
	if err := s.Reach(t.Context(), peer); !skipsNetworking.In(problem.FaultsIn(err)) {
		t.Errorf("the test of the port returns %v", err)
	}
	own, err := s.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Fetch(t.Context(), own, peer); !skipsNetworking.In(problem.FaultsIn(err)) {
		t.Errorf("a replica of that server returns %v", err)
	}

	t.Log("as the primary, it shuts out all clients")
	promote := func(timeline uint64) problem.Faults {
		t.Helper()
		_, halted := s.HaltReplication(t.Context())
		promoted := s.Promote(t.Context(), timeline, database.SyncGroup{Hosts: []netip.Addr{s.Self}})
		st, err := s.Poll(t.Context())
		if err := errors.Join(halted, promoted, err); err != nil || !st.Writable {
			t.Fatalf("it is no primary: %v", err)
		}
		if st.Unready.Any() {
			t.Errorf("the primary is unready: %q", st.Unready.String())
		}
		return servertest.Find(st.Problems, problem.ShutOut.Code).Faults
	}
	if got := promote(2); !skipsNetworking.In(got) || got[0].Clients != problem.AllClients {
		t.Errorf("the primary reports %+v", got)
	}

	t.Log("the remedy")
	restart("")
	if err := needs.Poll(func() error {
		if st, err := s.Poll(t.Context()); err != nil || st.Unready.Any() {
			return fmt.Errorf("it is not ready because of %q: %v", st.Unready.String(), err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if got := promote(3); got.Any() {
		t.Errorf("the repaired primary reports %q", got.String())
	}
}
