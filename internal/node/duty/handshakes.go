package duty

import (
	"context"
	"sync"
	"time"
)

// stepWithin is how long the handshakes wait for the drivers. One that is ended before it has run takes no step.
const stepWithin = 10 * time.Second

// endHandshakes lets all duties look at the records of a peer that is heard again, and then tells the
// peer that this node has decided. It returns when ctx is done.
func (d *Duties) endHandshakes(ctx context.Context) {
	for {
		view := d.Catalog.View()
		ready, waiting := d.Gossip.Handshakes(view)
		if len(ready) > 0 {
			d.stepAll(ctx)
		}
		for _, m := range ready {
			d.Gossip.Decide(m)
		}
		var records <-chan struct{}
		if waiting {
			records = view.Superseded()
		}
		select {
		case <-ctx.Done():
			return
		case <-d.Gossip.Answered():
		case <-records:
		}
	}
}

// stepAll returns when each driver has taken a step.
func (d *Duties) stepAll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepWithin)
	defer cancel()
	var stepping sync.WaitGroup
	for _, x := range d.single.List() {
		stepping.Go(func() { _ = x.driver.Step(ctx) }) // a driver that has ended has nothing to decide
	}
	stepping.Wait()
}
