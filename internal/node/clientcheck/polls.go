package clientcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// This file sends the polls of an [Observer], and takes their replies.

// polls are those that are under way. Each tester gets one request at a time.
type polls struct {
	running sync.WaitGroup
	busy    sync.Map // has the addresses of testers whose replies are awaited
	// skipped has the testers that were busy in their last round, which may have begun a test.
	skipped map[netip.Addr]bool
}

// pollAll polls all testers at once, and returns with their replies or when the next round is due.
// So a tester that is slow or silent delays neither the results of the others nor their next tests.
func (o *Observer) pollAll(ctx context.Context, all *polls, plan map[netip.Addr]map[string]question, begin bool) {
	ended := make(chan struct{}, len(plan))
	skipped := map[netip.Addr]bool{}
	for tester, questions := range plan {
		if _, isBusy := all.busy.LoadOrStore(tester, true); isBusy {
			skipped[tester] = true
			continue
		}
		request := poll{Aliases: questions, Begin: begin || all.skipped[tester]}
		all.running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, pollTimeout)
			defer cancel()
			for _, part := range request.split() {
				o.poll(ctx, tester, part)
			}
			all.busy.Delete(tester)
			ended <- struct{}{}
		})
	}
	all.skipped = skipped
	o.awaitReplies(ended, len(plan)-len(skipped))
}

// awaitReplies waits for the end of some polls. If one is late, the replies so far are judged meanwhile.
func (o *Observer) awaitReplies(ended <-chan struct{}, count int) {
	late, nextRound := time.After(promptReplies), time.After(pollInterval)
	for count > 0 {
		select {
		case <-ended:
			count--
		case <-late:
			o.judge()
		case <-nextRound:
			return
		}
	}
}

// poll sends one request to a tester, and notes its reply.
func (o *Observer) poll(ctx context.Context, tester netip.Addr, p poll) {
	var results map[string]result
	var err error
	if o.Peers.ServesRequests(tester) {
		results, err = pollRequest.Ask(ctx, o.Peers, tester, p)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for alias, q := range p.Aliases {
		switch w, now := o.watches[alias], time.Now(); {
		case w == nil || w.series != q.Series: // the watch has ended meanwhile
		case err != nil:
			w.refused[tester] = now
		case results == nil:
			w.note(tester, result{Refusal: "the standby has an earlier release"}, now)
		default:
			w.note(tester, results[alias], now)
		}
	}
}
