// Package window finds what fails more often than by accident. A part counts its good and
// bad results in a [Window], and a [Rule] says how many bad ones are a fault.
//
// A window opens with a bad result, so earlier good ones delay no report. It closes, and forgets
// everything, when the bad results have ended or have become rare. A closed window counts nothing,
// so good results cost next to nothing while all is well.
//
// The package reads no clock and has no lock.
package window

import "time"

// Rule says when a window closes, and when its results are a fault. Only Quiet is required. All
// calls for one window take the same rule.
type Rule struct {
	// Quiet closes the window when no result has been bad for so long.
	Quiet time.Duration
	// Percent closes it when a smaller share of its results is bad. With 100, one good result does.
	Percent int
	// Span is for how long a result counts, or up to a tenth longer. It is at least Quiet.
	// With 0, a result counts until the window closes.
	Span time.Duration

	// A fault has at least so many Bad results, in so many Runs, and Lasts so long from the
	// beginning of the first bad result to the end of the latest.
	Bad, Runs int
	Lasts     time.Duration
}

// Counts are numbers of results. A run is a row of bad results without a good one.
type Counts struct{ Good, Bad, Runs int }

func (c *Counts) add(more Counts, sign int) {
	c.Good += sign * more.Good
	c.Bad += sign * more.Bad
	c.Runs += sign * more.Runs
}

// Reading is what a window has at one time. That of a closed window is zero.
type Reading struct {
	Counts
	// Since is when the bad result began that has opened the window.
	Since time.Time
	// LastBad is when the latest bad result ended. LastGood is zero if none has been good.
	LastBad, LastGood time.Time
	// IsFailing reports that the latest result is bad.
	IsFailing bool
	// IsFault reports that the results meet the rule.
	IsFault bool
}

// IsOpen reports whether the window counts results.
func (r Reading) IsOpen() bool { return r.Bad > 0 }

// slotsOfSpan is into how many parts a span is divided. Results leave the counts slot by slot.
const slotsOfSpan = 10

// Window counts results. The zero value is closed. A copy is independent of the original.
type Window struct {
	sum    Reading // its counts are the sum of the slots
	slots  [slotsOfSpan + 1]Counts
	newest int // the number of the newest slot, from the opening on
}

// IsOpen reports whether the window was open after its latest result. It is cheaper than [Window.Read].
func (w *Window) IsOpen() bool { return w.sum.IsOpen() }

// Good counts n good results.
func (w *Window) Good(r Rule, n int, now time.Time) {
	if w.IsOpen() && w.advance(r, now) {
		w.count(Counts{Good: n})
		w.sum.LastGood, w.sum.IsFailing = now, false
	}
}

// Bad counts n bad results, at least one, that took from began to ended.
func (w *Window) Bad(r Rule, n int, began, ended time.Time) {
	if !w.advance(r, began) {
		w.sum.Since = began
	}
	w.slide(r, ended)
	more := Counts{Bad: n}
	if !w.sum.IsFailing {
		more.Runs = 1
	}
	w.count(more)
	if w.sum.IsFailing = true; ended.After(w.sum.LastBad) {
		w.sum.LastBad = ended
	}
}

// Read returns what the window has now.
func (w Window) Read(r Rule, now time.Time) Reading {
	isOpen, s := w.advance(r, now), &w.sum
	s.IsFault = isOpen && s.Bad >= r.Bad && s.Runs >= r.Runs && s.LastBad.Sub(s.Since) >= r.Lasts
	return *s
}

func (w *Window) count(more Counts) {
	w.sum.add(more, 1)
	w.slots[w.newest%len(w.slots)].add(more, 1)
}

// advance drops the results that are too old, and closes the window if the rule says so. It reports
// whether the window is open.
func (w *Window) advance(r Rule, now time.Time) bool {
	if s := &w.sum; s.IsOpen() && now.Sub(s.LastBad) < r.Quiet {
		if w.slide(r, now); s.IsOpen() && 100*s.Bad >= r.Percent*(s.Good+s.Bad) {
			return true
		}
	}
	*w = Window{}
	return false
}

// slide makes the slot of a time the newest one, unless a later one is.
func (w *Window) slide(r Rule, now time.Time) {
	if r.Span == 0 {
		return
	}
	for due := int(now.Sub(w.sum.Since) / (r.Span / slotsOfSpan)); w.newest < due; {
		w.newest++
		oldest := &w.slots[w.newest%len(w.slots)]
		w.sum.add(*oldest, -1)
		*oldest = Counts{}
	}
}
