package operate

import (
	"context"
	"sync"
	"time"
)

const (
	// maxAsked is how many hosts are asked at most. If each host is scraped, each gets that many requests.
	maxAsked = 256
	// atOnce is how many requests are open at a time: their replies take the same way as heartbeats.
	atOnce = 32
)

// askInTurns calls ask for each host, for several at once, and returns the hosts whose turn did not
// come. No request begins after half of the time that ctx has left, so that a host which does not
// reply has had time for it.
func askInTurns[T any](ctx context.Context, hosts []T, ask func(T)) (unasked []T) {
	end, _ := ctx.Deadline()
	early, cancel := context.WithTimeout(ctx, time.Until(end)/2)
	defer cancel()
	open := make(chan struct{}, atOnce)
	var asking sync.WaitGroup
	defer asking.Wait()
	for i, h := range hosts {
		if i >= atOnce {
			select {
			case <-open:
			case <-early.Done():
			}
			if i == maxAsked || early.Err() != nil {
				return hosts[i:]
			}
		}
		asking.Go(func() { ask(h); open <- struct{}{} })
	}
	return nil
}
