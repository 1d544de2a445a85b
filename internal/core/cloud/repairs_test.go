package cloud

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// rival is an active host that does not hear the other one. Its on-activate attaches a shared thing to it.
type rival struct {
	state              State
	readEnds, hookEnds time.Time
}

// TestFightEnds: two such hosts move the thing once each in the first two minutes, and ever more rarely
// afterwards, however slow their hook is, and whenever it takes effect.
func TestFightEnds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seconds := func(name string, most int) time.Duration {
			return time.Duration(rapid.IntRange(1, most).Draw(t, name)) * time.Second
		}
		hook, reading, offset := seconds("hook", 55), seconds("verify", 5), seconds("offset", 10)
		detachesFirst := rapid.Bool().Draw(t, "detaches first")
		start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		rivals, holder := [2]rival{}, 1
		var moves []time.Duration
		for now := start; now.Sub(start) < time.Hour; now = now.Add(time.Second) {
			for i := range rivals {
				if i == 1 && now.Sub(start) < offset {
					continue
				}
				r := &rivals[i]
				if now.Equal(r.hookEnds) {
					holder = i
				}
				var ev Event
				if r.state.Running == Where && now.Equal(r.readEnds) {
					ev = Read{Place: map[bool]Place{true: Here, false: Down}[holder == i]}
				}
				var effects []Do
				r.state, effects = Step(Rule{ByHook: true}, r.state, now, Situation{Active: true, Unheard: true, Held: now.Before(r.hookEnds)}, ev)
				for _, do := range effects {
					switch do {
					case Where:
						r.readEnds = now.Add(reading)
					case Repair:
						r.hookEnds, moves = now.Add(hook), append(moves, now.Sub(start))
						if detachesFirst {
							holder = nobody
						}
					}
				}
			}
		}
		if len(moves) > 2 && moves[2] < firstPause || len(moves) > 14 {
			t.Fatalf("the repairs began after %v", moves)
		}
	})
}
