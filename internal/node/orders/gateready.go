package orders

import (
	"context"
	"slices"
	"time"

	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// This file waits until this host is ready, for mrkmctl ready and undrain.

// awaitOwnReadiness is the order Ready. With an alias, it waits only for that service.
func (c *Drains) awaitOwnReadiness(ctx context.Context, o control.Order) ([]control.Step, error) {
	if _, err := c.Names.OwnAliases(o.Alias); err != nil {
		return nil, err
	}
	drainedAt := c.Local.DrainedAt()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	lacks := c.Gate.await(ctx, o.Limit(), func(a doctor.Assessment) (steps []control.Step) {
		mayEnd := false
		for _, l := range a.Lacks(c.Local.Self(drainedAt)) {
			if o.Alias == "" || l.Service == o.Alias {
				steps = append(steps, control.Step{Alias: l.Service, Text: l.Text, Failed: true})
				mayEnd = mayEnd || !l.NeedsOperator
			}
		}
		if len(steps) > 0 && !mayEnd {
			giveUp()
		}
		return steps
	}, tellWaiting(ctx))
	for i := range lacks {
		lacks[i].Text = "NOT READY: " + lacks[i].Text
	}
	if len(lacks) > 0 {
		return lacks, nil
	}
	return []control.Step{{Alias: o.Alias, Text: "this host is ready"}}, nil
}

// tellEvery is the least time between two reports of progress. Some reasons have a number that changes all the time.
const tellEvery = 2 * time.Second

// tellWaiting returns a function that tells the caller of an order what is new among the things that it waits for.
func tellWaiting(ctx context.Context) func([]control.Step) {
	var told []control.Step
	var toldAt time.Time
	return func(open []control.Step) {
		if time.Since(toldAt) < tellEvery {
			return
		}
		for _, s := range open {
			if !slices.Contains(told, s) {
				control.Tell(ctx, control.Step{Alias: s.Alias, Text: "waiting: " + s.Text})
				toldAt = time.Now()
			}
		}
		told = open
	}
}
