package why

import (
	"time"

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
