package judge

import (
	"fmt"
	"maps"
	"slices"
)

// Ruling is the result of one case, or the sum of many.
type Ruling struct {
	// Seen counts the outages that clients saw. The history has Right of them as they were.
	Seen, Right int
	Excused     map[Excuse]int
	// Told counts the outages of the history. In ToldBlind of them, clients were served in a blind spot.
	Told, ToldBlind int
	Wrong           []Finding
}

// Add adds another ruling.
func (r *Ruling) Add(other Ruling) {
	r.Seen += other.Seen
	r.Right += other.Right
	r.Told += other.Told
	r.ToldBlind += other.ToldBlind
	r.Wrong = append(r.Wrong, other.Wrong...)
	if r.Excused == nil {
		r.Excused = map[Excuse]int{}
	}
	for excuse, n := range other.Excused {
		r.Excused[excuse] += n
	}
}

// String returns the figures.
func (r Ruling) String() string {
	text := fmt.Sprintf("reports: clients saw %d outages of over 2 s, and the history has %d of them right", r.Seen, r.Right)
	for _, excuse := range slices.Sorted(maps.Keys(r.Excused)) {
		text += fmt.Sprintf("\n%5d excused: %s", r.Excused[excuse], excuse)
	}
	text += fmt.Sprintf("\nthe history has %d outages; in %d, clients were served where no daemon could see it", r.Told, r.ToldBlind)
	mistakes := map[Mistake]int{}
	for _, f := range r.Wrong {
		mistakes[f.Mistake]++
	}
	text += fmt.Sprintf("\n%d reports are wrong", len(r.Wrong))
	for _, m := range slices.Sorted(maps.Keys(mistakes)) {
		text += fmt.Sprintf("\n%5d %s", mistakes[m], m)
	}
	return text
}
