package availability

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// HandOver is the longest time between two periods of different hosts that are parts of one.
const HandOver = 2 * time.Second

// Takeover is that time if the first host was lost: only a test can end what client checks have found, and none runs meanwhile.
const Takeover = 10 * time.Second

// Period is a time in which a subject had one state.
type Period struct {
	Subject
	State State     `json:"state"`
	From  time.Time `json:"from"`
	To    time.Time `json:"to,omitzero"` // zero: it lasts
	// AfterService reports that the host which tells this was the last to serve, until From.
	AfterService bool `json:"after_service,omitempty"`
	// OrEarlier reports that the state may have begun before From, as far as the host knows which tells this.
	OrEarlier bool `json:"or_earlier,omitempty"`
	// Unnoticed is by how many seconds the state may have begun after From, which is only the last good check or poll.
	Unnoticed float64 `json:"unnoticed,omitempty"`
}

// Uptime is for how many seconds of some time a subject had each state.
type Uptime struct {
	Subject
	Up       float64 `json:"up"`
	Degraded float64 `json:"degraded"`
	Down     float64 `json:"down"`
	Unknown  float64 `json:"unknown"`
	// Percent is the share of the known time in which it was not down; nil: no time is known. It is
	// rounded down, so only a subject that was never down has 100.
	Percent *float64 `json:"percent"`
}

// UptimeOf sums the periods of a subject between two times. What no period covers is unknown.
func UptimeOf(subject Subject, periods []Period, from, now time.Time) Uptime {
	lengths := map[State]time.Duration{}
	for _, p := range periods {
		lengths[p.State] += max(0, cmp.Or(p.To, now).Sub(latest(p.From, from)))
	}
	known := lengths[Up] + lengths[Degraded] + lengths[Down]
	u := Uptime{
		Subject: subject, Up: lengths[Up].Seconds(), Degraded: lengths[Degraded].Seconds(), Down: lengths[Down].Seconds(),
		Unknown: max(0, now.Sub(from)-known).Seconds(),
	}
	if known > 0 {
		u.Percent = new(math.Floor(100_000*(1-u.Down/known.Seconds())) / 1000)
	}
	return u
}

// Gap is a time in which the state of a subject is unknown.
type Gap struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Gaps returns what the periods of a subject leave out between two times. The periods are in order.
func Gaps(periods []Period, from, now time.Time) (all []Gap) {
	for _, p := range periods {
		if p.From.After(from) {
			all = append(all, Gap{From: from, To: p.From})
		}
		from = latest(from, cmp.Or(p.To, now))
	}
	if now.After(from) {
		all = append(all, Gap{From: from, To: now})
	}
	return all
}

// Total returns how often anything had a state, and for how long. Periods that overlap count once,
// and so do those of a listener that moves.
func Total(periods []Period, state State, now time.Time) (times int, length time.Duration) {
	var counted time.Time // until when
	var before []Period
	for _, p := range slices.SortedFunc(slices.Values(periods), func(a, b Period) int { return a.From.Compare(b.From) }) {
		if p.State != state {
			continue
		}
		if p.From.After(counted) {
			if !slices.ContainsFunc(before, p.takesOver) {
				times++
			}
			before, counted = nil, p.From
		}
		before = append(before, p)
		to := latest(counted, cmp.Or(p.To, now))
		length, counted = length+to.Sub(counted), to
	}
	return times, length
}

// takesOver reports whether a period of a listener begins when one on another host has just ended.
func (p Period) takesOver(before Period) bool {
	hasMoved := p.Kind == Listener && before.Kind == Listener && p.Name == before.Name && p.Host != before.Host
	return hasMoved && p.From.Sub(before.To) <= HandOver
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
