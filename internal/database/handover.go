package database

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// This file prepares a planned move while the primary still serves. It changes no role, and the
// move itself follows the same rules as any takeover. So it can end at any moment.

const (
	// maxClientWait is how long clients may wait for each of the two things that are prepared: the last
	// checkpoint of the primary, and the replica that applies the rest.
	maxClientWait = 250 * time.Millisecond
	// maxPasses limits how often a wait for a replica is followed by another checkpoint.
	maxPasses = 3
	// regroupTimeout is how long a replica needs to count as late, and then to leave the group.
	regroupTimeout = LagThreshold + SettleTime + 3*time.Second
	// reportInterval is the time between two reports of what a move waits for.
	reportInterval = 2 * time.Second
)

// Handover is the preparation of one planned move.
type Handover struct {
	Primary netip.Addr
	// Serves reports whether that host is still active and healthy.
	Serves func() bool
	// Candidates returns the hosts that may take over now, in their order.
	Candidates func() []netip.Addr
	// QueryServer describes the server of a host.
	QueryServer func(context.Context, netip.Addr) (Source, error)
	// Checkpoint lets the primary write what it would write when it stops, and returns how long that
	// took. It returns 0 if there is nothing to write, or if the server refuses.
	Checkpoint func(context.Context) time.Duration
	// Name returns the name of a host, and Tell tells people what the move waits for.
	Name   func(netip.Addr) string
	OnWait func(waits string)
}

// ErrNoCandidate ends a preparation when no other host may take over any more.
var ErrNoCandidate = errors.New("no other host can take over")

// Prepare returns the first candidate that keeps up with the primary, just after a checkpoint there.
// It returns no host if there is nothing to prepare: a primary that does not work is no reason to
// refuse a move. When ctx is done, the error is what it has waited for.
func (h Handover) Prepare(ctx context.Context) (to netip.Addr, err error) {
	if !h.Serves() {
		return to, nil
	} else if _, responds := h.goal(ctx); !responds && ctx.Err() == nil {
		return to, nil
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		for ctx.Err() == nil && h.Serves() {
			pause(ctx)
		}
	})
	regroup := true
	for pass, waited := 0, true; waited && err == nil && pass < maxPasses; pass++ {
		if err = h.flush(ctx); err == nil {
			to, waited, err = h.catchUp(ctx)
		}
		if err == nil && regroup {
			var waitedForGroup bool
			waitedForGroup, err = h.awaitGroup(ctx, to)
			waited, regroup = waited || waitedForGroup, !waitedForGroup
		}
	}
	if !h.Serves() {
		return netip.Addr{}, nil
	}
	return to, err
}

// Preview returns the host that Prepare would probably choose, and what it would wait for there.
func (h Handover) Preview(ctx context.Context) (to netip.Addr, waits string) {
	if goal, responds := h.goal(ctx); responds {
		return h.race(ctx, goal)
	}
	return to, ""
}

// goal returns how far the primary is now, and whether it responds as one.
func (h Handover) goal(ctx context.Context) (History, bool) {
	s, err := h.find(ctx, h.Primary)
	return s.History, err == nil && s.Writable
}

func (h Handover) find(ctx context.Context, host netip.Addr) (Source, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return h.QueryServer(ctx, host)
}

// flush repeats checkpoints while they get shorter: each one writes what clients have changed
// during the one before.
func (h Handover) flush(ctx context.Context) error {
	waits := "the checkpoint on " + h.Name(h.Primary)
	ended := make(chan struct{})
	var telling sync.WaitGroup
	defer telling.Wait()
	defer close(ended)
	telling.Go(func() {
		select {
		case <-time.After(time.Second):
			h.OnWait(waits)
		case <-ended:
		}
	})
	for before := time.Duration(0); ; {
		took := h.Checkpoint(ctx)
		switch {
		case ctx.Err() != nil:
			return errors.New(waits)
		case took <= maxClientWait, before != 0 && took > before*3/4:
			return nil
		}
		before = took
	}
}

// catchUp waits until a candidate keeps up with the primary, and reports whether that took a while.
func (h Handover) catchUp(ctx context.Context) (to netip.Addr, waited bool, err error) {
	silent := "a response of the primary on " + h.Name(h.Primary)
	waits, told := silent, time.Time{}
	for ; len(h.Candidates()) > 0; waited = true {
		next := silent
		if goal, responds := h.goal(ctx); !responds {
			pause(ctx)
		} else if to, next = h.race(ctx, goal); next == "" {
			return to, waited, nil
		}
		if ctx.Err() != nil { // the last answers were cut short
			return netip.Addr{}, waited, errors.New(waits)
		}
		if waits = next; waited && time.Since(told) >= reportInterval {
			told = time.Now()
			h.OnWait(waits)
		}
	}
	return netip.Addr{}, waited, ErrNoCandidate
}

// awaitGroup waits until the other replicas that the takeover will ask keep up, or have left the group. It reports whether that
// took a while. After regroupFor the move goes on: the old primary can report in their place, once it runs again.
func (h Handover) awaitGroup(ctx context.Context, to netip.Addr) (waited bool, err error) {
	for end := time.Now().Add(regroupTimeout); time.Now().Before(end); waited = true {
		primary, err := h.find(ctx, h.Primary)
		others := slices.DeleteFunc(primary.SyncReplicas, func(host netip.Addr) bool { return host == to })
		if err != nil || len(others) == 0 {
			break
		}
		pause(ctx)
		i := slices.IndexFunc(others, func(host netip.Addr) bool {
			s, err := h.find(ctx, host)
			return err != nil || !s.Applied().Contains(primary.History)
		})
		if i < 0 {
			break
		}
		waits := h.Name(others[i]) + " to catch up, or until commits no longer count on it"
		if ctx.Err() != nil {
			return true, errors.New(waits)
		} else if !waited {
			h.OnWait(waits)
		}
	}
	return waited, nil
}

func pause(ctx context.Context) {
	select {
	case <-time.After(maxClientWait):
	case <-ctx.Done():
	}
}

// race gives the candidates a moment to apply what the primary has, and returns the first one that
// has done so. Otherwise it returns the one that has applied most, and why a move has to wait.
func (h Handover) race(ctx context.Context, goal History) (best netip.Addr, waits string) {
	pause(ctx)
	hosts := h.Candidates()
	answers := make([]chan *Source, len(hosts))
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i, host := range hosts {
		answers[i] = make(chan *Source, 1)
		asking.Go(func() {
			defer close(answers[i])
			if s, err := h.find(ctx, host); err == nil && !s.Empty {
				answers[i] <- &s
			}
		})
	}
	var most Position
	waits = "a response of a replica"
	for i, host := range hosts {
		s := <-answers[i]
		if s == nil {
			continue
		}
		if s.History = s.Applied(); s.Contains(goal) {
			return host, ""
		}
		if !best.IsValid() || s.Compare(most) > 0 {
			best, most, waits = host, s.Position, h.Name(host)+" to apply the transactions of the primary"
			if s.Lag >= time.Second {
				waits += fmt.Sprintf(" (it is %.0f s behind)", s.Lag.Seconds())
			}
		}
	}
	return best, waits
}
