package judge

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Ruling is the result of one case, or the sum of many.
type Ruling struct {
	// Seen counts the outages that all clients saw. The history has Right of them as they were.
	Seen, Right int
	// Partial counts the outages of one client beside another one that was served. They are not judged.
	Partial int
	// Told counts the outages of the history.
	Told int
	// Pardoned counts those of Seen and Told that needed an excuse, and Excused those that needed each excuse.
	Pardoned int
	Excused  map[Excuse]int
	Wrong    []Finding
}

// excuse counts the excuses that one outage has needed.
func (r *Ruling) excuse(excuses []Excuse) {
	if len(excuses) > 0 {
		r.Pardoned++
	}
	slices.Sort(excuses)
	for _, excuse := range slices.Compact(excuses) {
		r.Excused[excuse]++
	}
}

// caps has the share of all outages that may need an excuse. Most faults take a daemon or the network
// away: in 28 rounds of TestRandomFaults, the first three were needed for 24 %, 16 % and 2 %, and no other one.
var caps = map[Excuse]float64{CutOff: 0.4, NoDaemon: 0.3, Doubt: 0.2}

const (
	// rareCap is the cap of each other excuse.
	rareCap = 0.05
	// fewestOutages is what a shorter run counts as, because one fault can cause a dozen outages.
	fewestOutages = 100
)

// allowed returns how often an excuse may be needed.
func (r Ruling) allowed(excuse Excuse) int {
	return int(cmp.Or(caps[excuse], rareCap) * float64(max(r.Seen+r.Told, fewestOutages)))
}

// CheckCaps returns an error if an excuse was needed too often. Then the reports have become worse
// where the judge does not look.
func (r Ruling) CheckCaps() (err error) {
	for _, excuse := range slices.Sorted(maps.Keys(r.Excused)) {
		if n := r.Excused[excuse]; n > r.allowed(excuse) {
			err = errors.Join(err, fmt.Errorf("%d outages needed the excuse %q, and its cap is %d", n, excuse, r.allowed(excuse)))
		}
	}
	return err
}

// Add adds another ruling.
func (r *Ruling) Add(other Ruling) {
	r.Seen += other.Seen
	r.Right += other.Right
	r.Told += other.Told
	r.Partial += other.Partial
	r.Pardoned += other.Pardoned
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
	text += fmt.Sprintf("; %d more hit only some clients\nthe history has %d outages", r.Partial, r.Told)
	text += fmt.Sprintf("\n%d of these %d outages needed an excuse", r.Pardoned, r.Seen+r.Told)
	for _, excuse := range slices.Sorted(maps.Keys(r.Excused)) {
		text += fmt.Sprintf("\n%5d excused, at most %d: %s", r.Excused[excuse], r.allowed(excuse), excuse)
	}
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
