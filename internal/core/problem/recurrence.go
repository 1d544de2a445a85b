package problem

import (
	"maps"
	"slices"
	"sync"
	"time"

	"murakumo/internal/lib/window"
)

// This file remembers faults that come and go. A look between two of their visits would find all well.

// Intermittent stands for such a fault until it has been quiet for a while. It harms no client and
// stops no host: a service that works again is up at once.
var Intermittent = Define[Recurrence](Row{
	Code: "intermittent", Kind: KindService, Severity: Warning, Journaled: true,
	Title: "intermittent fault: {fault}", Reason: "{last}",
	Remedy: "This warning ends after a minute without the fault. If it returns: {remedy}",
})

// Recurrence has the words of a fault that keeps returning.
type Recurrence struct {
	Alias, Fault, Last, Remedy string
	Since                      time.Time
}

// QuietTime is how long a fault has to stay away. The slowest looks are 20 s apart.
const QuietTime = time.Minute

// recurs is for the looks at one fault. Those that find it are bad.
var recurs = window.Rule{Runs: 3, Quiet: QuietTime}

// Recurrences remembers the problems of the latest looks. The zero value has seen none. Its methods
// may be called at the same time.
type Recurrences struct {
	mu   sync.Mutex // guards seen
	seen map[Key]visits
}

// visits are the looks since a fault was first there.
type visits struct {
	latest     Problem
	looks      window.Window
	serverRuns int  // how many runs of a server have had the fault
	outdated   bool // the latest of them has ended
}

// Update takes the problems of one look, and returns an [Intermittent] for each fault that keeps
// returning. words returns the texts of a problem.
func (r *Recurrences) Update(all []Problem, now time.Time, words func(Problem) Words) (recurring []Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := map[Key]visits{}
	for _, p := range all {
		if p.canRecur() && len(next) < maxRaised {
			next[p.Key()] = r.seen[p.Key()].with(p, now)
		}
	}
	for key, v := range r.seen {
		if _, isPresent := next[key]; isPresent || len(next) >= maxRaised || slices.ContainsFunc(all, v.latest.goesOnAs) {
			continue
		}
		if v.looks.Good(recurs, 1, now); v.looks.IsOpen() {
			next[key] = v
		}
	}
	r.seen = next
	for _, key := range slices.Sorted(maps.Keys(next)) {
		if v := next[key]; v.isRecurring(now) {
			recurring = append(recurring, v.problem(words(v.latest), now))
		}
	}
	return recurring
}

// KeepRuns takes the runs of servers that go on: see [Problem.Run]. A fault of any other run is no
// warning any more, unless it has returned in run after run.
func (r *Recurrences) KeepRuns(running []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, v := range r.seen {
		if run := v.latest.Run; run != "" && !slices.Contains(running, run) {
			v.outdated = true
			r.seen[key] = v
		}
	}
}

// canRecur reports whether a return of the fault is news. It is not if a person causes and ends it,
// if the journal has each time, or if the row has a quiet time of its own.
func (p Problem) canRecur() bool {
	byPerson := slices.Contains([]Kind{KindConfiguration, KindSettings, KindHeld}, p.Kind)
	return p.Severity >= Warning && !byPerson && !p.Journaled && p.Lasts == 0
}

// goesOnAs reports whether another problem is an account of the same fault. That is no pause.
// It is more precise, or it has the same cause: which problem follows from a cause depends on the role of the host.
func (p Problem) goesOnAs(other Problem) bool {
	if p.Alias == "" || other.Alias != p.Alias || other.Harm() < p.Harm() {
		return false
	}
	isMorePrecise := p.Flickers && slices.Contains(other.Explains, p.Code)
	hasSameCause := p.Faults.Any() && other.Host == p.Host && other.Faults.Reasons() == p.Faults.Reasons()
	return isMorePrecise || hasSameCause && other.Severity >= Warning
}

// with returns the visits after a look that has found the problem.
func (v visits) with(p Problem, now time.Time) visits {
	if !v.looks.Read(recurs, now).IsOpen() {
		v = visits{}
	}
	if v.outdated || p.Run != v.latest.Run {
		v.serverRuns++
	}
	v.latest, v.outdated = p, false
	v.looks.Bad(recurs, 1, now, now)
	return v
}

func (v visits) isRecurring(now time.Time) bool {
	if v.outdated && v.serverRuns < recurs.Runs {
		return false
	}
	looks := v.looks.Read(recurs, now)
	return looks.IsFault || v.latest.Flickers && looks.Good > 0
}

func (v visits) problem(w Words, now time.Time) Problem {
	looks, last := v.looks.Read(recurs, now), "it is happening now"
	if !looks.IsFailing {
		last = "last seen " + format(now.Sub(looks.LastBad)) + " ago"
	}
	p := Intermittent.With(Recurrence{Alias: v.latest.Alias, Fault: w.Title, Last: last, Remedy: w.Remedy, Since: looks.Since})
	if looks.Runs == 1 {
		p.Title = "recent fault: {fault}"
	}
	return p.At(v.latest.Host)
}
