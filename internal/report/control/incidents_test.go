package control

import (
	"context"
	"testing"
	"time"

	"murakumo/internal/report/why"
)

// recounter notes which stories are asked for.
type recounter struct {
	wholeNode
	asked why.Story
}

func (r *recounter) Recount(_ context.Context, _ string, _ time.Time, story why.Story) (why.History, error) {
	r.asked = story
	return why.History{}, nil
}

func TestStoryOfIncidents(t *testing.T) {
	n, operator := newFakeNode(t), &recounter{}
	n.wholeNode = operator
	client, _ := serve(t, n)
	for _, story := range []why.Story{{None: true}, {At: time.Date(2026, 3, 1, 3, 12, 5, 0, time.UTC)}, {}} {
		if _, err := client.Incidents(t.Context(), "", time.Time{}, story); err != nil || operator.asked != story {
			t.Errorf("the daemon was asked for %+v, want %+v: %v", operator.asked, story, err)
		}
	}
}
