package clientcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// This file sends the polls of an [Observer], and takes their replies.

// polls tracks the requests to testers from round to round. A tester gets the next one when it has replied, or is late.
// So each has its own pace, and a slow or silent one delays neither the tests of the others nor their results.
type polls struct {
	running sync.WaitGroup

	mu sync.Mutex
	// busy has the testers whose reply is not due yet, each with the poll that waits for it, or nil.
	busy map[netip.Addr]*poll
}

// schedule returns the polls of a round that can be sent now. The others replace those that wait.
func (all *polls) schedule(plan map[netip.Addr]map[string]question, begin bool) map[netip.Addr]*poll {
	all.mu.Lock()
	defer all.mu.Unlock()
	for tester := range all.busy {
		if plan[tester] == nil {
			all.busy[tester] = nil
		}
	}
	ready := map[netip.Addr]*poll{}
	for tester, questions := range plan {
		waiting, isBusy := all.busy[tester]
		p := &poll{Aliases: questions, Begin: begin || waiting != nil && waiting.Begin}
		if isBusy {
			all.busy[tester] = p
		} else {
			all.busy[tester], ready[tester] = nil, p
		}
	}
	return ready
}

// next returns the poll that has waited for a tester. Without one, the tester is idle.
func (all *polls) next(tester netip.Addr) *poll {
	all.mu.Lock()
	defer all.mu.Unlock()
	waiting := all.busy[tester]
	if waiting == nil {
		delete(all.busy, tester)
	} else {
		all.busy[tester] = nil
	}
	return waiting
}

// pollAll polls all testers at once, and waits for the prompt replies. A later one is judged when it comes.
func (o *Observer) pollAll(ctx context.Context, all *polls, plan map[netip.Addr]map[string]question, begin bool) {
	round, endRound := context.WithTimeout(ctx, promptReplies)
	defer endRound()
	ready, replied := all.schedule(plan, begin), make(chan struct{})
	for tester, first := range ready {
		all.running.Go(func() {
			for p := first; p != nil; {
				o.pollTester(ctx, &all.running, tester, *p)
				p = all.next(tester)
				select {
				case replied <- struct{}{}:
				case <-round.Done():
					o.judge()
				}
			}
		})
	}
	for range ready {
		select {
		case <-replied:
		case <-round.Done():
		}
	}
}

// pollTester sends the parts of a poll one after the other, and waits for their replies for pollTimeout.
// Later ones count, too: the link that delays them delays the clients as well.
func (o *Observer) pollTester(ctx context.Context, running *sync.WaitGroup, tester netip.Addr, p poll) {
	due := time.Now().Add(pollTimeout)
	prompt, cancel := context.WithDeadline(ctx, due)
	defer cancel()
	for _, part := range p.split() {
		replied := make(chan struct{})
		running.Go(func() {
			defer close(replied)
			o.poll(ctx, tester, part, due)
		})
		select {
		case <-replied:
		case <-prompt.Done():
			o.inWatches(part, func(_ string, w *watch) { w.refused[tester] = due })
		}
	}
}

// poll sends one request to a tester, and notes its reply.
func (o *Observer) poll(ctx context.Context, tester netip.Addr, p poll, due time.Time) {
	ctx, cancel := context.WithTimeout(ctx, lateReplies)
	defer cancel()
	results, err := pollRequest.AskUntil(ctx, o.Peers, tester, p, due)
	if err != nil || results == nil { // an empty result would count as a good test
		return
	}
	o.inWatches(p, func(alias string, w *watch) {
		w.note(tester, reply{result: results[alias], at: time.Now(), due: due})
	})
}

// inWatches changes the watches of a poll, except those that have ended meanwhile.
func (o *Observer) inWatches(p poll, change func(alias string, w *watch)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for alias, q := range p.Aliases {
		if w := o.watches[alias]; w != nil && w.series == q.Series {
			change(alias, w)
		}
	}
}
