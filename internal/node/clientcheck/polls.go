package clientcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// This file sends the polls of an [Observer], and takes their replies.

// polls tracks the requests to testers from round to round. Each tester gets one request at a time.
type polls struct {
	running sync.WaitGroup
	busy    sync.Map // the addresses of testers with a request in flight
	silent  sync.Map // the addresses of testers whose last request has timed out
}

// pollAll polls all testers at once. It does not wait for a silent one, which would delay the
// results of the others and their next tests.
func (o *Observer) pollAll(ctx context.Context, all *polls, plan map[netip.Addr]map[string]question, begin bool) {
	ended, awaited := make(chan struct{}), 0
	for tester, questions := range plan {
		if _, isBusy := all.busy.LoadOrStore(tester, true); isBusy {
			continue
		}
		_, wasSilent := all.silent.LoadAndDelete(tester)
		if !wasSilent {
			awaited++
		}
		// A silent tester skips rounds, perhaps all that begin a test.
		request := poll{Aliases: questions, Begin: begin || wasSilent}
		all.running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, pollTimeout)
			defer cancel()
			for _, part := range request.split() {
				o.poll(ctx, tester, part)
			}
			if ctx.Err() != nil {
				all.silent.Store(tester, true)
			}
			all.busy.Delete(tester)
			if !wasSilent {
				ended <- struct{}{}
			}
		})
	}
	o.awaitReplies(ended, awaited)
}

// awaitReplies waits for the end of some polls. If one is late, the replies so far are judged meanwhile.
func (o *Observer) awaitReplies(ended <-chan struct{}, count int) {
	late := time.After(promptReplies)
	for count > 0 {
		select {
		case <-ended:
			count--
		case <-late:
			o.judge()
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
