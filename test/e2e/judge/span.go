package judge

import (
	"fmt"
	"slices"
	"time"
)

// Span is the time from one moment to another.
type Span struct{ From, To time.Time }

func (s Span) length() time.Duration { return s.To.Sub(s.From) }

// widened returns the span with a margin at both ends. A negative one shortens it.
func (s Span) widened(margin time.Duration) Span { return Span{s.From.Add(-margin), s.To.Add(margin)} }

func (s Span) String() string {
	const clock = "15:04:05.0"
	return fmt.Sprintf("%s to %s (%.1f s)", s.From.UTC().Format(clock), s.To.UTC().Format(clock), s.length().Seconds())
}

// spans are times in any order. They may overlap.
type spans []Span

// within returns the parts of the spans that lie in one of the others.
func (all spans) within(others ...Span) (parts spans) {
	for _, a := range all {
		for _, b := range others {
			both := Span{
				From: slices.MaxFunc([]time.Time{a.From, b.From}, time.Time.Compare),
				To:   slices.MinFunc([]time.Time{a.To, b.To}, time.Time.Compare),
			}
			if both.length() > 0 {
				parts = append(parts, both)
			}
		}
	}
	return parts
}

// without returns the parts of the spans that lie in none of the others.
func (all spans) without(others ...Span) spans {
	for _, gap := range others {
		var rest spans
		for _, s := range all {
			rest = append(rest, spans{s}.within(Span{s.From, gap.From}, Span{gap.To, s.To})...)
		}
		all = rest
	}
	return all
}

func (all spans) widened(margin time.Duration) (wider spans) {
	for _, s := range all {
		wider = append(wider, s.widened(margin))
	}
	return wider
}

// total returns the sum of the lengths.
func (all spans) total() (sum time.Duration) {
	for _, s := range all {
		sum += s.length()
	}
	return sum
}
