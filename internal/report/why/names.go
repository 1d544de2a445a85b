package why

import (
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// sameLoss is the longest time between two losses of a source that are one incident. So a hosts file
// that changes all day cannot push outages out of the history.
const sameLoss = 24 * time.Hour

// lostNames returns an incident for each source that has lost static names. Its title is the latest loss.
func (t *timeline) lostNames() (all []*Incident) {
	bySource := map[string]*Incident{}
	for _, e := range t.events[""] {
		if !e.is(journal.Unpublished) || e.Time.Before(t.asked) {
			continue
		}
		in := bySource[e.Entry.Note]
		if in == nil || e.Time.Sub(in.to) > sameLoss {
			in = &Incident{Times: 1, span: span{from: e.Time}, node: e.Node}
			all, bySource[e.Entry.Note] = append(all, in), in
		}
		in.Title, in.to = e.Text, e.Time
		in.Events = append(in.Events, *e)
	}
	return all
}

// lostName returns the static name that clients have missed in a trouble, or "".
func (p *trouble) lostName() string {
	if p.Code != problem.NameLost.Code && p.Code != problem.NamesLost.Code {
		return ""
	}
	return p.Arguments["name"]
}

// withLargeLosses returns the incidents as those of a static name that exists now. No journal has all names of a large
// loss, so each one that has ended is perhaps an outage of that name.
func withLargeLosses(all []Incident, name string) []Incident {
	all = slices.Clone(all)
	for i, in := range all {
		if !in.End.IsZero() && slices.ContainsFunc(in.Reasons, func(r Reason) bool { return r.problem == string(problem.NamesLost.Code) }) {
			all[i].Aliases, all[i].Degraded, all[i].Unsure = []string{name}, 0, true
		}
	}
	return all
}
