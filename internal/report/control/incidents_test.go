package control

import (
	"context"
	"testing"
	"time"

	"murakumo/internal/report/why"
)

// recounter notes which stories are asked for.
type recounter struct {
	Operator
	asked why.Story
}

func (r *recounter) Recount(_ context.Context, _ string, _ time.Time, story why.Story) (why.History, error) {
	r.asked = story
	return why.History{}, nil
}
