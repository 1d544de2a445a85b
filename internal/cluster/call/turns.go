package call

import (
	"context"
	"sync"
	"time"
)

const (
	// Timeout is how long a host waits for the reports of other hosts.
	Timeout = 2 * time.Second
	// maxAsked is how many hosts are asked at most. If each host is scraped, each gets that many requests.
	maxAsked = 256
	// AtOnce is how many requests are open at a time: their replies take the same way as heartbeats.
	AtOnce = 32
)

// AskInTurns calls ask for each host, for several at once, and returns the hosts whose turn did not
// come. No request begins after half of the time that ctx has left, so that a host which does not
// reply has had time for it.
func AskInTurns[T any](ctx context.Context, hosts []T, ask func(T)) (unasked []T) {
	end, _ := ctx.Deadline()
	early, cancel := context.WithTimeout(ctx, time.Until(end)/2)
	defer cancel()
	open := make(chan struct{}, AtOnce)
	var asking sync.WaitGroup
	defer asking.Wait()
	for i, h := range hosts {
		if i >= AtOnce {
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

// Ahead returns how far the clock of a host is ahead, which showed this time between begin and now; 0 if it may be right.
func Ahead(shown, begin time.Time) time.Duration {
	half := time.Since(begin) / 2
	if offset := shown.Sub(begin.Add(half)); offset.Abs() > half {
		return offset
	}
	return 0
}
