package exclusive

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/lease"
)

func TestLeaseID(t *testing.T) {
	one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	id := ID(5, "machine", one)
	if id == 0 || id != ID(5, "machine", one) {
		t.Errorf("the ID of a node changes: %d", id)
	}
	if ID(5, "other", one) == id || ID(5, "machine", two) == id || ID(6, "machine", one) == id {
		t.Error("a cloned disk has the same ID")
	}
}

// TestHandoverCountsOnce: soon after a restart, an alias is removed and added again. Another node can have its lease.
func TestHandoverCountsOnce(t *testing.T) {
	held := lease.Handover{Boot: state.BootID(), ValidFrom: lease.Now(), Value: lease.Value{Holder: 1, Token: 1, Length: time.Minute, Candidates: []lease.ID{1}}}
	l := New(Options{
		ID: 1, Kept: map[string]lease.Handover{"db": held}, Catalog: catalog.New(catalog.Options{Self: netip.MustParseAddr("10.0.0.1")}),
		Changed: func(string) {}, Log: slog.New(slog.DiscardHandler),
		Voters: []netip.Addr{netip.MustParseAddr("10.0.0.2")}, Send: func(catalog.Owner, []byte) {},
	})
	l.Begin(t.Context(), true)
	l.Add("db", true)
	if l.Token("db") != 1 {
		t.Error("the lease of the last run is lost")
	}
	if env := l.Env("db"); len(env) != 2 || env[0] != "MURAKUMO_TOKEN=1" || !strings.HasPrefix(env[1], "MURAKUMO_DEADLINE=") {
		t.Errorf("hooks get %v", env)
	}
	l.Remove("db")
	l.Add("db", false)
	if l.Token("db") != 0 {
		t.Error("the lease of the last run returns")
	}
	l.Remove("db")
}

// TestLifetimeBeforeFirstLease: this node was active before the alias was exclusive.
func TestLifetimeBeforeFirstLease(t *testing.T) {
	l := New(Options{ID: 1})
	l.Add("new", false)
	l.Add("db", true)
	want := func(name string, limited bool) {
		t.Helper()
		if _, got := l.Lifetime(name); got != limited {
			t.Errorf("%s: limited %v, want %v", name, got, limited)
		}
	}
	want("web", false)
	want("new", true)
	want("db", false)
	driver := func(s lease.State) *lease.Driver { return l.keeper.Add("db", s) }
	l.all["db"] = driver(lease.New(1, 0))
	l.leased("db")
	want("db", false)
	held := lease.Handover{ValidFrom: lease.Now(), Value: lease.Value{Holder: 1, Token: 1, Length: time.Minute, Candidates: []lease.ID{1}}}
	l.all["db"] = driver(lease.Resume(1, 0, lease.Now(), "", held))
	l.leased("db")
	want("db", true)
	l.all["db"] = driver(lease.New(1, 0)) // the lease has ended
	want("db", true)
}

// TestLongAbsence: a dead host stays in the table until it is removed. After a day, the active host no longer needs the arbiter because of it.
func TestLongAbsence(t *testing.T) {
	self, peer := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	there := catalog.New(catalog.Options{Self: peer})
	there.Update(func(own *catalog.Edit) {
		r := catalog.Record{Name: "db", Addr: peer, TTL: 60, Priority: catalog.Master, Weight: 1, Transition: 7}
		if err := own.Put(r.WithCandidate(catalog.Candidate{Single: true, Lease: 2})); err != nil {
			t.Fatal(err)
		}
	})
	for _, c := range []struct {
		what   string
		status catalog.Status
		since  time.Duration
		want   []lease.ID
	}{
		{"dead for hours", catalog.Dead, 23 * time.Hour, []lease.ID{1, 2}},
		{"dead for a day", catalog.Dead, 24 * time.Hour, []lease.ID{1}},
		{"stopped for a day", catalog.Left, 24 * time.Hour, []lease.ID{1}},
		{"alive for days", catalog.Alive, 72 * time.Hour, []lease.ID{1, 2}},
	} {
		l := New(Options{ID: 1, Catalog: catalog.New(catalog.Options{Self: self})})
		l.Catalog.Merge(there.View().Own())
		if w := l.wish("db", true); !slices.Equal(w.Candidates, []lease.ID{1, 2}) {
			t.Errorf("a host of unknown state: %v", w.Candidates)
		}
		l.Catalog.SetStatus(peer, c.status, time.Now().Add(-c.since))
		if w := l.wish("db", true); !slices.Equal(w.Candidates, c.want) || w.Above != 7 {
			t.Errorf("%s: candidates %v above %d, want %v", c.what, w.Candidates, w.Above, c.want)
		}
	}
}
