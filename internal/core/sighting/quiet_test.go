package sighting

import (
	"net/netip"
	"testing"
	"time"

	"murakumo/internal/core/availability"
)

func causeAt(code Code, host netip.Addr, from, to int64) Sighting[Cause] {
	return Sighting[Cause]{Saw: Cause{Code: code, Host: host}, From: time.Unix(from, 0), To: time.Unix(to, 0)}
}

func TestPlannedWork(t *testing.T) {
	for _, c := range []struct {
		codes   []Code
		seconds int64
		want    bool
	}{
		{[]Code{Drained, SlowHook}, 3, true},
		{[]Code{Drained}, 60, false},
		{[]Code{Moved, HookFailed}, 3, false},
		{[]Code{CheckFailed}, 3, false},
		{[]Code{Unknown, WaitLease}, 3, false},
	} {
		o := Outage{From: time.Unix(0, 0), To: time.Unix(c.seconds, 0)}
		for _, code := range c.codes {
			o.Causes = append(o.Causes, causeAt(code, netip.Addr{}, 0, 0))
		}
		if o.IsPlanned() != c.want {
			t.Errorf("%v for %d s: want %v", c.codes, c.seconds, c.want)
		}
	}
}

// TestSweepKeepsOnlyWhatIsNear: the cost of an outage does not grow with the past, also beside a cause that never ends.
func TestSweepKeepsOnlyWhatIsNear(t *testing.T) {
	around := sweep{rest: []Sighting[Cause]{causeAt(WaitOrder, netip.Addr{}, 0, 1e6)}}
	for at := int64(100); at < 1e5; at += 100 {
		around.rest = append(around.rest, causeAt(CheckFailed, netip.Addr{}, at, at+5))
	}
	for at := int64(100); at < 1e5; at += 100 {
		if near := around.advance(time.Unix(at, 0), time.Unix(at+5, 0)); len(near) != 2 {
			t.Fatalf("%d causes around second %d", len(near), at)
		}
	}
}

// TestCrashIsDatedByItsWitness: the last sign of life on the disk is older. An outage in between has another cause.
func TestCrashIsDatedByItsWitness(t *testing.T) {
	dead, other := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	e := Evidence{Now: time.Unix(200, 0), Logs: []Log{
		{Host: dead, Causes: []Sighting[Cause]{causeAt(Crashed, dead, 91, 150)}},
		{Host: other, Causes: []Sighting[Cause]{causeAt(Silent, dead, 100, 151)}},
	}}
	got := e.CausesAt(availability.OfResolver(dead), time.Unix(92, 0), time.Unix(94, 0))
	if len(got) != 1 || got[0].Saw.Code != Unknown {
		t.Errorf("before the crash: %+v", got)
	}
	if all := e.Causes(time.Unix(0, 0)); len(all) != 1 || all[0].Saw.Code != Crashed || all[0].From.Unix() != 100 {
		t.Errorf("%+v", all)
	}
}
