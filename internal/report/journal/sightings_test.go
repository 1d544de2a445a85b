package journal

import (
	"fmt"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/sighting"
)

// A host with 200 services flaps. That costs little, also when the whole journal is read, and displaces nothing else.
func TestFollowerIsBounded(t *testing.T) {
	j, at := New(Options{}), time.Now().Add(-time.Hour).Truncate(time.Second)
	j.Add(Entry{Time: at, Event: Unhealthy, Alias: "calm"})
	state := Entry{Event: State, Kind: availability.Service, Cause: cause.Cause{Code: string(problem.LinkDown.Code)}}
	for i := range 200 {
		state.Names = append(state.Names, fmt.Sprint("shop-", i))
	}
	var steady, fresh Follower
	for i := range 600 {
		at = at.Add(time.Second)
		state.Time, state.Status = at, []availability.State{availability.Up, availability.Down}[i%2].String()
		if j.Add(state); i%50 == 0 {
			steady.Lately(j, thisHost, at, 1)
		}
	}
	j.Add(Entry{Time: at, Event: Healthy, Alias: "calm"})
	for _, f := range []*Follower{&steady, &fresh} {
		l := f.Read(j, thisHost, sighting.Extract{Window: at.Add(-3 * time.Second), Since: at}, at.Add(time.Second))
		if calm := l.Causes[0]; calm.Saw.Subject.Name != "calm" || !calm.To.Equal(at) || len(l.Causes) != 1+4*200 || len(l.Subjects[0].Views) != 4 {
			t.Errorf("%d causes, the first is %+v; %d views", len(l.Causes), calm, len(l.Subjects[0].Views))
		}
		if causes, views := len(f.reader.causes.all), 200*len(f.reader.views.of(availability.Service, "shop-0").Views); max(causes, views) > 3*maxSpans {
			t.Errorf("it holds %d causes and %d views", causes, views)
		}
	}
}
