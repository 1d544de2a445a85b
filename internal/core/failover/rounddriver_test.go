package failover

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

// dutyCluster returns a table in which we are a backup of mysql-server and a peer is its active master.
func dutyCluster() *catalog.Catalog {
	cat := catalog.New(catalog.Options{Self: self})
	cat.Update(func(own *catalog.Edit) {
		own.Put(catalog.Record{Name: "server-02", Addr: self, TTL: 60, Priority: catalog.Origin, Active: true})
		own.Put(catalog.Record{Name: "mysql-server", Addr: self, TTL: 60, Priority: catalog.Backup, Weight: 100, Active: true}.WithCandidate(catalog.Candidate{Undecided: true}))
	})
	master := catalog.New(catalog.Options{Self: peer})
	master.Update(func(own *catalog.Edit) {
		own.Put(catalog.Record{Name: "mysql-server", Addr: peer, TTL: 60, Priority: catalog.Master, Weight: 100, Active: true, Duty: catalog.DutyActive})
	})
	cat.Merge(master.View().Own())
	cat.SetStatus(peer, catalog.Alive, time.Now())
	return cat
}

func included() string { return "" }

func TestRoundDriver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cat := dutyCluster()
		var r recorder
		type pub struct {
			d     catalog.Duty
			n     uint64
			begun bool
		}
		var published []pub
		var memory Memory
		d := NewRoundDriver(RoundDriver{
			Name: "mysql-server", Addr: self, Catalog: cat, Memory: Memory{Number: 41}, Remember: func(m Memory) { memory = m },
			Rule:     RoundRule{StartDelay: 60 * time.Second, Interval: 10 * time.Second, Active: 2, Inactive: 2},
			Excluded: included,
			Publish:  func(s Standing, begun bool) { published = append(published, pub{s.Duty, s.Number, begun}) },
			Shell:    r.shell(),
		})
		stop := start(t, d)
		time.Sleep(60*time.Second - time.Millisecond)
		synctest.Wait()
		if r.logged("activity") {
			t.Fatalf("a round before the start delay: %s", r.log.String())
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if !r.logged("initial activity: mysql-server: inactive") {
			t.Fatalf("after the first round: %s", r.log.String())
		}
		// Changes of the table wake the driver and count no round.
		cat.SetStatus(peer, catalog.Dead, time.Now())
		for range 5 {
			cat.Update(func(own *catalog.Edit) {
				rec, _ := own.Get(catalog.Key{Name: "mysql-server", Addr: self})
				rec.TTL++
				own.Put(rec)
			})
			synctest.Wait()
		}
		time.Sleep(20*time.Second - time.Millisecond)
		synctest.Wait()
		if got := r.acts(); len(got) != 0 {
			t.Fatalf("after one round: %+v", got)
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		got := r.acts()
		if len(got) != 1 || got[0].Status != "active" || got[0].Reason != ReasonFailover || got[0].Number != 42 || got[0].Kind != KindActivity {
			t.Fatalf("after two rounds: %+v", got)
		}
		if !r.logged("activity condition changed: mysql-server: active") || !r.logged("no host of a better priority is active, 2 rounds in a row") {
			t.Errorf("the log does not say why: %s", r.log.String())
		}
		if err := d.Release(t.Context(), ReasonShutdown); err != nil {
			t.Fatal(err)
		}
		if got := r.acts(); len(got) != 2 || got[1].Status != "inactive" || got[1].Reason != ReasonShutdown {
			t.Fatalf("after the release: %+v", got)
		}
		time.Sleep(time.Minute) // no other host is active, but a released driver stays inactive
		synctest.Wait()
		if got := r.acts(); len(got) != 2 {
			t.Fatalf("a round after the shutdown: %+v", got)
		}
		stop()
		want := []pub{{catalog.DutyInactive, 41, false}, {catalog.DutyActive, 42, true}, {catalog.DutyInactive, 43, true}}
		if len(published) != 3 || published[0] != want[0] || published[1] != want[1] || published[2] != want[2] {
			t.Errorf("published %v, want %v", published, want)
		}
		if memory.Number != 43 || memory.Activated != 42 {
			t.Errorf("remembered %+v", memory)
		}
		if err := d.Release(t.Context(), ReasonManual); !errors.Is(err, ErrStopped) {
			t.Errorf("release of an ended driver: %v", err)
		}
	})
}

// TestLook: the facts of a step come from the table.
func TestLook(t *testing.T) {
	cat := dutyCluster()
	f := Look(cat.View(), "mysql-server", nil)
	if !f.Present || !f.Active || f.Priority != catalog.Backup || f.Rival != peer || f.ShouldBeActive() {
		t.Errorf("next to an Active master: %+v", f)
	}
	if m := f.Members[peer]; !m.Alive || m.Duty != catalog.DutyActive {
		t.Errorf("the master: %+v", m)
	}
	cat.SetStatus(peer, catalog.Dead, time.Now())
	f = Look(cat.View(), "mysql-server", nil)
	if f.Rival.IsValid() || !f.ShouldBeActive() {
		t.Errorf("next to a dead master: %+v", f)
	}
	if m, ok := f.Members[peer]; !ok || m.Alive || m.Duty != catalog.DutyActive {
		t.Errorf("the dead master: %+v", m)
	}
	if f := Look(cat.View(), "server-02", nil); f.Present || f.ShouldBeActive() {
		t.Errorf("an origin has no duty: %+v", f)
	}
	if f := Look(cat.View(), "nobody", nil); f.Present || f.ShouldBeActive() {
		t.Errorf("an unknown name: %+v", f)
	}
}

// duty runs f with the driver of our backup while a peer is the active master.
func duty(t *testing.T, d RoundDriver, f func(t *testing.T, d *RoundDriver, cat *catalog.Catalog, r *recorder)) {
	synctest.Test(t, func(t *testing.T) {
		r := new(recorder)
		d.Name, d.Addr, d.Catalog = "mysql-server", self, dutyCluster()
		d.Excluded, d.Remember, d.Publish, d.Shell = included, func(Memory) {}, func(Standing, bool) {}, r.shell()
		driver := NewRoundDriver(d)
		stop := start(t, driver)
		f(t, driver, d.Catalog, r)
		stop()
		driver.Change(d.Rule)
	})
}

// TestChangedRoundRule: a new rule keeps the rounds that were counted. The next round comes one interval after the
// last.
func TestChangedRoundRule(t *testing.T) {
	rule := RoundRule{StartDelay: 20 * time.Second, Interval: 10 * time.Second, Active: 3, Inactive: 2}
	duty(t, RoundDriver{Rule: rule}, func(t *testing.T, d *RoundDriver, cat *catalog.Catalog, r *recorder) {
		time.Sleep(5 * time.Second)
		rule.StartDelay = 6 * time.Second
		d.Change(rule) // the first round comes at 6 s
		time.Sleep(time.Second)
		synctest.Wait()
		if !r.logged("initial activity: mysql-server: inactive") {
			t.Fatalf("no round after the new start delay: %s", r.log.String())
		}
		cat.SetStatus(peer, catalog.Dead, time.Now())
		time.Sleep(14 * time.Second) // 20 s: one round, at 16 s
		rule.Interval, rule.Active = 5*time.Second, 2
		d.Change(rule) // the next at 21 s is the second
		time.Sleep(time.Second - time.Millisecond)
		synctest.Wait()
		if got := r.acts(); len(got) != 0 {
			t.Fatalf("after one round: %+v", got)
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
		if got := r.acts(); len(got) != 1 || got[0].Status != "active" {
			t.Errorf("after two rounds: %+v", got)
		}
	})
}

// TestDutyResumes: a duty that an earlier run kept continues without a hook. Later rounds can release it.
func TestDutyResumes(t *testing.T) {
	d := RoundDriver{
		Rule:   RoundRule{StartDelay: 5 * time.Second, Interval: time.Second, Active: 2, Inactive: 2, Init: catalog.DutyInactive},
		Resume: catalog.DutyActive, Memory: Memory{Number: 9, Activated: 9, Covered: map[catalog.Owner]uint64{peer: 0}},
	}
	duty(t, d, func(t *testing.T, d *RoundDriver, cat *catalog.Catalog, r *recorder) {
		cat.SetStatus(peer, catalog.Dead, time.Now()) // as it was when the duty was taken
		time.Sleep(time.Minute)
		synctest.Wait()
		if got := r.acts(); len(got) != 0 || !r.logged("activity resumed: mysql-server: active") {
			t.Fatalf("transitions %+v, log %s", got, r.log.String())
		}
		cat.SetStatus(peer, catalog.Alive, time.Now())
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if got := r.acts(); len(got) != 1 || got[0].Status != "inactive" || got[0].Number != 10 || got[0].Reason != ReasonReturn {
			t.Errorf("after the master's return: %+v", got)
		}
	})
}

// TestLookStatic: DNS leads to a static record of a better priority, so we are inactive, although no node has a duty
// for it. When its check fails, we take over.
func TestLookStatic(t *testing.T) {
	self, a, b, rds := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("10.0.9.9")
	table := func(checked, active bool) *catalog.View {
		c := catalog.New(catalog.Options{Self: self})
		c.Update(func(own *catalog.Edit) {
			_ = own.Put(catalog.Record{Name: "db", Addr: self, Priority: catalog.Backup, Weight: 100, Active: true}.WithCandidate(catalog.Candidate{Undecided: true}))
		})
		for _, r := range []struct {
			owner catalog.Owner
			catalog.Record
		}{
			{a, catalog.Record{Name: "db", Addr: rds, Priority: catalog.Master, Weight: 100, Active: true, Static: true}},
			{b, catalog.Record{Name: "db", Addr: rds, Priority: catalog.Master, Weight: 100, Active: active, Static: true, Checked: checked}},
		} {
			other := catalog.New(catalog.Options{Self: r.owner})
			other.Update(func(own *catalog.Edit) { _ = own.Put(r.Record) })
			c.Merge(other.View().Own())
			c.SetStatus(r.owner, catalog.Alive, time.Unix(1, 0))
		}
		return c.View()
	}
	for _, tt := range []struct {
		what            string
		checked, active bool
		want            bool
	}{
		{"without a check", false, true, false},
		{"its check succeeds", true, true, false},
		{"its check fails", true, false, true},
	} {
		f := Look(table(tt.checked, tt.active), "db", nil)
		if !f.Present || !f.Active || f.Priority != catalog.Backup {
			t.Errorf("%s: our own record: %+v", tt.what, f)
		}
		if f.ShouldBeActive() != tt.want {
			t.Errorf("%s: should be active %v, rival %v", tt.what, f.ShouldBeActive(), f.Rival)
		}
		if len(f.Members) != 0 {
			t.Errorf("%s: members %v, want none for a static record", tt.what, f.Members)
		}
	}
}

// TestReleaseIsPublished: a node marks its duty as released when it stops and when a better priority is
// back, but not when its service fails.
func TestReleaseIsPublished(t *testing.T) {
	rule := RoundRule{Active: 1, Inactive: 1}
	alone := Facts{Present: true, Active: true, Priority: catalog.Backup, First: true}
	contested, failed := alone, alone
	contested.Rival = peer
	failed.Active = false
	for _, tt := range []struct {
		what string
		ev   Event
		want bool
	}{
		{"the node stops", Release{Facts: alone, Reason: ReasonShutdown}, true},
		{"the node stops after its service failed", Release{Facts: failed, Reason: ReasonShutdown}, true},
		{"a better priority is back", Round{contested}, true},
		{"the service fails", Round{failed}, false},
	} {
		s, _ := StepRounds(rule, RoundState{Duty: catalog.DutyActive}, tt.ev)
		if s.Duty != catalog.DutyInactive || s.Released != tt.want {
			t.Errorf("%s: %s, released %v", tt.what, s.Duty, s.Released)
		}
		if s, _ = StepRounds(rule, s, Round{alone}); s.Duty != catalog.DutyActive || s.Released {
			t.Errorf("%s, then active again: %s, released %v", tt.what, s.Duty, s.Released)
		}
	}
}

// TestReleaseByGoodbye: the last records of a node can be lost. Its goodbye means that it has released all
// duties; its death does not.
func TestReleaseByGoodbye(t *testing.T) {
	for status, want := range map[catalog.Status]bool{catalog.Left: true, catalog.Dead: false} {
		cat := dutyCluster()
		s, _ := StepRounds(RoundRule{Active: 2, Inactive: 2}, RoundState{}, Round{Look(cat.View(), "mysql-server", nil)})
		cat.SetStatus(peer, status, time.Now())
		s, _ = StepRounds(RoundRule{Active: 2, Inactive: 2}, s, TableChanged{Look(cat.View(), "mysql-server", s.Others)})
		if took := s.Duty == catalog.DutyActive; took != want {
			t.Errorf("%s: taken over %v", status, took)
		}
	}
}

// TestStartWithADeadService: the only host starts, and its service does not work. The notice says that, and not that another
// node is active.
func TestStartWithADeadService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cat := catalog.New(catalog.Options{Self: self})
		cat.Update(func(own *catalog.Edit) {
			_ = own.Put(catalog.Record{Name: "mysql-server", Addr: self, TTL: 60, Priority: catalog.Master, Weight: 100})
		})
		var r recorder
		stop := start(t, NewRoundDriver(RoundDriver{
			Name: "mysql-server", Addr: self, Catalog: cat, Remember: func(Memory) {}, Excluded: included,
			Rule: RoundRule{Interval: 10 * time.Second, Active: 2, Inactive: 2}, Publish: func(Standing, bool) {}, Shell: r.shell(),
		}))
		time.Sleep(time.Minute)
		synctest.Wait()
		if want := []string{"this host is unhealthy, 2 rounds in a row"}; !slices.Equal(r.why, want) {
			t.Errorf("the reasons of %+v are %q, want %q", r.acts(), r.why, want)
		}
		stop()
	})
}
