package cloud

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// world is several hosts and a model of a cloud, in steps of a second. Its moves are slow, and the
// address is free meanwhile. Answers get lost, and a move lands although its call has ended.
type world struct {
	t      *rapid.T
	random *rand.Rand
	rule   Rule
	now    time.Time
	hosts  []*host
	holder int // nobody: free
	moves  []int
	moving *flight // the cloud carries out one move at a time
	// flights are all moves that have begun.
	flights []flight
	down    bool
	// flaky is the chance that a call is throttled, and that the answer of a move gets lost.
	flaky   float64
	slowest int // seconds
}

const nobody = -1

type flight struct {
	to int
	at time.Time
	// fromProven reports that the former holder knew for certain that it had the address.
	fromProven bool
}

type reading struct {
	at    time.Time
	place Place
}

type host struct {
	state State
	at    Situation
	// The running call ends at ends; a take has written to the cloud if wrote is set.
	ends, pause time.Time
	wrote       bool
	readings    []reading
	proven      bool // a take has succeeded, or two readings have shown the address here
	handedOver  bool
}

func newWorld(t *rapid.T) *world {
	w := &world{
		t: t, random: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		rule: Rule{Takeover: TakeLimit}, holder: nobody,
		flaky: rapid.SampledFrom([]float64{0, 0.1, 0.3}).Draw(t, "flaky"), slowest: rapid.SampledFrom([]int{1, 8, 60, 120}).Draw(t, "slowest"),
	}
	for i := range rapid.IntRange(2, 4).Draw(t, "hosts") {
		w.hosts = append(w.hosts, &host{at: Situation{Successor: true}})
		w.step(i, nil)
	}
	w.activate(0)
	w.settle(0)
	w.moves, w.flights, w.hosts[0].readings = nil, nil, nil
	return w
}

func (w *world) activate(i int) {
	w.hosts[i].at.Active, w.hosts[i].pause = true, time.Time{}
	w.step(i, Claim{})
}

func (w *world) step(i int, ev Event) {
	h := w.hosts[i]
	switch ev := ev.(type) {
	case Read:
		h.readings = append(h.readings, reading{w.now, ev.Place})
		h.proven = h.proven || ev.Place == Here && h.state.IsDelivered()
	case Taken:
		h.proven = ev.Done
	}
	var effects []Do
	h.state, effects = Step(w.rule, h.state, w.now, h.at, ev)
	for _, do := range effects {
		switch do {
		case HandOver:
			h.handedOver = true
		case Where, Take, Ready, Poll:
			if w.now.Before(h.pause) {
				w.t.Fatalf("host %d calls %v before the end of a pause", i, do)
			}
			if do == Take && (!h.at.Active || h.at.Held) {
				w.t.Fatalf("host %d takes the address in the situation %+v", i, h.at)
			}
			h.ends, h.wrote = w.now.Add(time.Second), false
		}
	}
}

// result returns the end of a host's call, nil if there is none now.
func (w *world) result(i int) Event {
	h := w.hosts[i]
	if h.state.Running == 0 || w.now.Before(h.ends) {
		return nil
	}
	var pause time.Duration
	fails := w.down
	if !h.wrote && h.state.Running != Poll && w.random.Float64() < w.flaky {
		fails, pause = true, time.Duration(w.random.IntN(20))*time.Second
		h.pause = w.now.Add(pause)
	}
	switch h.state.Running {
	case Where:
		place := map[int]Place{nobody: Free, i: Here}[w.holder]
		switch {
		case fails:
			place = Unknown
		case place == Unknown:
			place = Elsewhere
		}
		return Read{Place: place, Pause: pause}
	case Ready:
		return Tested{Known: !fails, Ready: !fails, Pause: pause}
	case Poll:
		return Polled{Ready: !fails}
	}
	if h.wrote || fails || w.holder == i || w.moving != nil {
		return Taken{Done: !fails && w.holder == i && w.random.Float64() >= w.flaky, Pause: pause}
	}
	fromProven := w.holder != nobody && w.hosts[w.holder].proven
	w.holder, w.moving = nobody, &flight{i, w.now.Add(time.Duration(1+w.random.IntN(w.slowest)) * time.Second), fromProven}
	w.flights = append(w.flights, *w.moving)
	if h.wrote, h.ends = true, w.moving.at; w.random.Float64() < w.flaky {
		h.ends = w.now // the connection breaks, and the move goes on
	}
	return nil
}

func (w *world) run(seconds int) {
	for range seconds {
		w.now = w.now.Add(time.Second)
		if w.moving != nil && !w.now.Before(w.moving.at) {
			w.holder, w.moves, w.moving = w.moving.to, append(w.moves, w.moving.to), nil
		}
		for i := range w.hosts {
			w.step(i, w.result(i))
		}
	}
}

// settle waits until a host knows that it has the address, and no move is under way.
func (w *world) settle(i int) {
	for range 3600 {
		if w.holder == i && w.hosts[i].state.IsDelivered() {
			return
		}
		w.run(1)
	}
	w.t.Fatalf("host %d has not got the address; %d has it", i, w.holder)
}

// weather lets time pass, with outages of the API.
func (w *world) weather() {
	for range rapid.IntRange(1, 5).Draw(w.t, "periods") {
		w.down = rapid.Bool().Draw(w.t, "down")
		w.run(rapid.IntRange(1, 200).Draw(w.t, "seconds"))
	}
	w.down = false
}

// TestOutageMovesNothing: an outage of the API alone moves neither the address nor the duty, and makes
// no standby unready.
func TestOutageMovesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.hosts[0].handedOver = false
		w.weather()
		w.run(100)
		doubted := slices.ContainsFunc(w.hosts, func(h *host) bool { return h.handedOver || h.state.Unready != "" || h.state.Failed.Count > 0 })
		if w.holder != 0 || len(w.moves) > 0 || doubted {
			t.Fatalf("host %d has the address after the moves %v; a host was doubted: %t", w.holder, w.moves, doubted)
		}
	})
}

// isOutageNoticed reports whether the old host has seen errors that explain a late move: outages of at
// least two readings, with no gap as long as a takeover between the split and the first sign of the move.
func (w *world) isOutageNoticed(old *host, split time.Time) bool {
	explained, lost := split, 0
	for i, r := range old.readings {
		if r.place == Unknown {
			lost++
			continue
		}
		if lost > 1 && old.readings[i-lost].at.Sub(explained) < w.rule.Takeover {
			explained = r.at
		}
		if lost = 0; r.place != Here {
			return explained.After(split) && r.at.Sub(explained) < w.rule.Takeover
		}
	}
	return true // it has seen no move, and so has no reason for one of its own
}

// looksLikeLoss reports whether the old host cannot tell the first move in a partition from a loss of the
// address that nobody else would repair: its own move may never have happened, or the other is late for
// no reason that it has seen.
func (w *world) looksLikeLoss(old *host, split time.Time) bool {
	if len(w.flights) == 0 {
		return false
	}
	move := w.flights[0]
	isLate := move.at.Sub(split) >= w.rule.Takeover
	return !move.fromProven || isLate && !w.isOutageNoticed(old, split)
}

// TestPartitionMovesOnce: a partition moves the address at most once, and its end at most once more.
// The exception is a move that looks like a loss. In any case, the address ends at the host that stays.
func TestPartitionMovesOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		old, next, split := w.hosts[0], w.hosts[1], w.now
		old.at.Unheard, old.at.Lost, next.at.Unheard = true, w.now, true
		w.run(3)
		w.activate(1)
		w.weather()
		promised := !w.looksLikeLoss(old, split)
		if promised && fmt.Sprint(w.moves) != "[]" && fmt.Sprint(w.moves) != "[1]" {
			t.Fatalf("in the partition, the address went to %v", w.moves)
		}

		// Both hear each other, and one releases the duty. A move of that host can still be under way.
		old.at, next.at = Situation{Active: true, Held: true}, Situation{Active: true, Held: true}
		w.run(rapid.IntRange(0, 3).Draw(t, "both active"))
		stays := rapid.IntRange(0, 1).Draw(t, "stays")
		w.hosts[1-stays].at, w.hosts[stays].at.Held = Situation{}, false
		if rapid.Bool().Draw(t, "notices the other activation") {
			w.hosts[stays].pause = time.Time{}
			w.step(stays, Claim{})
		}
		w.weather()
		w.run(w.slowest)
		w.settle(stays)
		if promised && !slices.Contains([]string{"[]", "[1]", "[1 0]"}, fmt.Sprint(w.moves)) {
			t.Fatalf("the address went to %v, and host %d stays", w.moves, stays)
		}
	})
}

// TestLateMoveIsRepaired: the address ends at the active host, however fast the duty has moved.
func TestLateMoveIsRepaired(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, active := newWorld(t), 0
		for range rapid.IntRange(1, 5).Draw(t, "handovers") {
			w.hosts[active].at.Active = false
			w.step(active, nil)
			active = rapid.IntRange(0, len(w.hosts)-1).Draw(t, "next")
			w.activate(active)
			w.run(rapid.IntRange(0, 20).Draw(t, "seconds"))
		}
		w.run(w.slowest)
		w.settle(active)
	})
}
