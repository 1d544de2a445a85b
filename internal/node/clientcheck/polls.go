package clientcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// This file sends the polls of an [Observer], and takes their replies.

// polls tracks the requests to testers from round to round. A tester gets the next one when it has replied, or is late.
type polls struct {
	running sync.WaitGroup
	busy    sync.Map // the addresses of testers whose reply is not due yet
	silent  sync.Map // the addresses of testers whose last reply has not come in time
}

// pollAll polls all testers at once. It does not wait for a silent one, nor for any beyond the next round:
// that would delay the results of the others and their next tests.
func (o *Observer) pollAll(ctx context.Context, all *polls, plan map[netip.Addr]map[string]question, begin bool, nextRound time.Time) {
	ended, awaited := make(chan struct{}, len(plan)), 0
	for tester, questions := range plan {
		if _, isBusy := all.busy.LoadOrStore(tester, true); isBusy {
			all.silent.Store(tester, true)
			continue
		}
		_, wasSilent := all.silent.LoadAndDelete(tester)
		if !wasSilent {
			awaited++
		}
		// A silent tester skips rounds, perhaps all that begin a test.
		request := poll{Aliases: questions, Begin: begin || wasSilent}
		all.running.Go(func() {
			if inTime := o.pollTester(ctx, &all.running, tester, request); !inTime {
				all.silent.Store(tester, true)
			}
			all.busy.Delete(tester)
			if !wasSilent {
				ended <- struct{}{}
			}
		})
	}
	o.awaitReplies(ended, awaited, nextRound)
}

// awaitReplies waits for the end of some polls, until a time at most. If one is late, the replies so far are judged meanwhile.
func (o *Observer) awaitReplies(ended <-chan struct{}, count int, until time.Time) {
	late := time.After(promptReplies)
	over := time.After(time.Until(until))
	for count > 0 {
		select {
		case <-ended:
			count--
		case <-late:
			o.judge()
		case <-over:
			return
		}
	}
}

// pollTester sends the parts of a poll one after the other, and reports whether their replies have come
// within pollTimeout. Later ones count, too: the link that delays them delays the clients as well.
func (o *Observer) pollTester(ctx context.Context, running *sync.WaitGroup, tester netip.Addr, p poll) (inTime bool) {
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
	return prompt.Err() == nil
}

// poll sends one request to a tester, and notes its reply.
func (o *Observer) poll(ctx context.Context, tester netip.Addr, p poll, due time.Time) {
	ctx, cancel := context.WithTimeout(ctx, lateReplies)
	defer cancel()
	var results map[string]result
	if o.Peers.ServesRequests(tester) {
		var err error
		if results, err = pollRequest.AskUntil(ctx, o.Peers, tester, p, due); err != nil {
			return
		}
	}
	o.inWatches(p, func(alias string, w *watch) {
		r := reply{result: results[alias], at: time.Now(), due: due}
		if results == nil {
			r.Refusal = "the standby has an earlier release"
		}
		w.note(tester, r)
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
