package why

import (
	"slices"
	"time"
)

// span is a stretch of time. It begins at zero if its beginning is not known, and ends at forever
// while it lasts.
type span struct{ from, to time.Time }

var (
	forever = time.Unix(1<<36, 0)
	always  = span{to: forever}
)

func (s span) lasts() bool          { return !s.to.Before(forever) }
func (s span) has(t time.Time) bool { return !t.Before(s.from) && !t.After(s.to) }
func (s span) touches(o span) bool  { return !s.from.After(o.to) && !o.from.After(s.to) }

// within returns the part of the span that lies in another one. Its length is negative if the two do not overlap.
func (s span) within(o span) span { return span{latest(s.from, o.from), earliest(s.to, o.to)} }

func (s span) widened(by time.Duration) span { return span{s.from.Add(-by), s.to.Add(by)} }

// length returns how long the span has lasted until now.
func (s span) length(now time.Time) time.Duration { return earliest(s.to, now).Sub(s.from) }

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

// selected returns the elements of which something is true.
func selected[T any](all []T, is func(T) bool) (some []T) {
	for _, x := range all {
		if is(x) {
			some = append(some, x)
		}
	}
	return some
}

// last returns the last element of which something is true, or nil.
func last[T any](all []*T, is func(*T) bool) *T {
	for _, x := range slices.Backward(all) {
		if is(x) {
			return x
		}
	}
	return nil
}
