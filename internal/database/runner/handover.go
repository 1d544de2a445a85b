package runner

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/rules"
)

// This file prepares a planned move while the primary still serves. The preparation changes no
// role, so it can be canceled at any moment. The move itself is an ordinary takeover.

const (
	// maxClientWait is how long clients may wait during the move for each of the two things that are
	// prepared: the last checkpoint of the primary, and the replica that applies the rest of the log.
	maxClientWait = 250 * time.Millisecond
	// maxPasses limits how often a wait for a replica is followed by another checkpoint.
	maxPasses = 3
	// regroupTimeout is how long a replica needs to count as lagging and then leave the sync group.
	regroupTimeout = rules.LagThreshold + rules.SettleTime + 3*time.Second
	// reportInterval is the time between two calls of OnWait for a replica that catches up.
	reportInterval = 2 * time.Second
)

// Handover is the preparation of one planned move.
type Handover struct {
	Primary netip.Addr
	// Serves reports whether the primary is still active and healthy.
	Serves func() bool
	// Candidates returns the hosts that may take over now, the preferred one first.
	Candidates func() []netip.Addr
	// QueryServer describes the server of a host.
	QueryServer func(context.Context, netip.Addr) (database.Source, error)
	// Checkpoint makes the primary write what it would write when it stops, and returns how long that
	// took. It returns 0 if there was none, and CheckpointFailed for [database.ErrCheckpointFails].
	Checkpoint func(context.Context) time.Duration
	// Force lets the move go on although the checkpoint fails.
	Force bool
	// Name returns the name of a host.
	Name func(netip.Addr) string
	// OnWait shows the operator what the move is waiting for.
	OnWait func(what string)
}

// ErrNoCandidate ends a preparation when no other host may take over any more.
var ErrNoCandidate = errors.New("no other host can take over")

// CheckpointFailed is a result of [Handover.Checkpoint]. It travels between hosts.
const CheckpointFailed time.Duration = -1

// Prepare returns the first candidate that keeps up with the primary, just after a checkpoint.
//
// It returns no host and no error if the primary does not work: there is nothing to prepare then,
// and no reason to refuse the move. If ctx ends first, the error names what Prepare was waiting for.
func (h Handover) Prepare(ctx context.Context) (netip.Addr, error) {
	if !h.Serves() {
		return netip.Addr{}, nil
	}
	if _, responds := h.primaryPosition(ctx); !responds && ctx.Err() == nil {
		return netip.Addr{}, nil
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		for ctx.Err() == nil && h.Serves() {
			sleepClientWait(ctx)
		}
	})
	to, err := h.converge(ctx)
	if !h.Serves() {
		return netip.Addr{}, nil
	}
	return to, err
}

// converge alternates between checkpoints and waits for replicas. A long wait outdates the
// checkpoint, so another pass follows.
func (h Handover) converge(ctx context.Context) (to netip.Addr, err error) {
	waitedForGroup := false // one such wait is enough
	for range maxPasses {
		if err := h.flush(ctx); err != nil {
			return to, err
		}
		var waited bool
		to, waited, err = h.catchUp(ctx)
		if err == nil && !waitedForGroup {
			waitedForGroup, err = h.awaitSyncGroup(ctx, to)
			waited = waited || waitedForGroup
		}
		if err != nil || !waited {
			break
		}
	}
	return to, err
}

// Preview returns the host that Prepare would probably choose, and what it would wait for there.
func (h Handover) Preview(ctx context.Context) (to netip.Addr, waitsFor string) {
	if target, responds := h.primaryPosition(ctx); responds {
		return h.race(ctx, target)
	}
	return netip.Addr{}, ""
}

// primaryPosition returns how far the primary is now, and whether it responds as a primary.
func (h Handover) primaryPosition(ctx context.Context) (_ database.History, responds bool) {
	s, err := h.query(ctx, h.Primary)
	return s.History, err == nil && s.Writable
}

func (h Handover) query(ctx context.Context, host netip.Addr) (database.Source, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return h.QueryServer(ctx, host)
}

// flush repeats checkpoints while they get shorter. Each one writes what clients have changed
// during the previous one.
func (h Handover) flush(ctx context.Context) error {
	waitsFor := "the checkpoint on " + h.Name(h.Primary)
	ended := make(chan struct{})
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer close(ended)
	reporting.Go(func() {
		select {
		case <-time.After(time.Second):
			h.OnWait(waitsFor)
		case <-ended:
		}
	})
	var previous time.Duration
	for {
		took := h.Checkpoint(ctx)
		hasStoppedShrinking := previous != 0 && took > previous*3/4
		switch {
		case ctx.Err() != nil:
			return errors.New(waitsFor)
		case took == CheckpointFailed && !h.Force:
			return database.ErrCheckpointFails
		case took <= maxClientWait, hasStoppedShrinking:
			return nil
		}
		previous = took
	}
}

// catchUp waits until a candidate keeps up with the primary. waited reports that the first attempt
// did not succeed.
func (h Handover) catchUp(ctx context.Context) (to netip.Addr, waited bool, err error) {
	noResponse := "a response of the primary on " + h.Name(h.Primary)
	waitsFor := noResponse
	var reportedAt time.Time
	for len(h.Candidates()) > 0 {
		next := noResponse
		if target, responds := h.primaryPosition(ctx); responds {
			to, next = h.race(ctx, target)
		} else {
			sleepClientWait(ctx)
		}
		if next == "" {
			return to, waited, nil
		}
		if ctx.Err() != nil { // the last responses were cut short, so next is misleading
			return netip.Addr{}, waited, errors.New(waitsFor)
		}
		waitsFor = next
		if waited && time.Since(reportedAt) >= reportInterval {
			reportedAt = time.Now()
			h.OnWait(waitsFor)
		}
		waited = true
	}
	return netip.Addr{}, waited, ErrNoCandidate
}

// awaitSyncGroup waits until the other replicas whose reports the takeover needs keep up, or have
// left the sync group. After regroupTimeout the move goes on: the old primary can report in their
// place, once it runs again. waited reports that the first attempt did not succeed.
func (h Handover) awaitSyncGroup(ctx context.Context, to netip.Addr) (waited bool, err error) {
	deadline := time.Now().Add(regroupTimeout)
	for time.Now().Before(deadline) {
		primary, err := h.query(ctx, h.Primary)
		replicas := slices.DeleteFunc(primary.SyncReplicas, func(host netip.Addr) bool { return host == to })
		if err != nil || len(replicas) == 0 {
			break
		}
		sleepClientWait(ctx)
		behind := slices.IndexFunc(replicas, func(host netip.Addr) bool {
			s, err := h.query(ctx, host)
			return err != nil || !s.Applied().Contains(primary.History)
		})
		if behind < 0 {
			break
		}
		waitsFor := h.Name(replicas[behind]) + " to catch up, or until commits no longer count on it"
		if ctx.Err() != nil {
			return true, errors.New(waitsFor)
		}
		if !waited {
			h.OnWait(waitsFor)
		}
		waited = true
	}
	return waited, nil
}

// sleepClientWait returns after maxClientWait, or when ctx is done.
func sleepClientWait(ctx context.Context) {
	select {
	case <-time.After(maxClientWait):
	case <-ctx.Done():
	}
}

// race allows the candidates maxClientWait to apply the log up to a target, and returns the first
// one that has done so. Otherwise it returns the most advanced one, and what a move has to wait for.
func (h Handover) race(ctx context.Context, target database.History) (best netip.Addr, waitsFor string) {
	sleepClientWait(ctx)
	hosts := h.Candidates()
	responses := make([]chan *database.Source, len(hosts))
	var querying sync.WaitGroup
	defer querying.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for i, host := range hosts {
		responses[i] = make(chan *database.Source, 1)
		querying.Go(func() {
			defer close(responses[i])
			if s, err := h.query(ctx, host); err == nil && !s.Unproven {
				responses[i] <- &s
			}
		})
	}
	var bestPosition database.Position
	waitsFor = "a response of a replica"
	for i, host := range hosts {
		s := <-responses[i]
		if s == nil {
			continue
		}
		applied := s.Applied()
		if applied.Contains(target) {
			return host, ""
		}
		if !best.IsValid() || applied.Compare(bestPosition) > 0 {
			best = host
			bestPosition = applied.Position
			waitsFor = h.Name(host) + " to apply the transactions of the primary"
			if s.AppliedCommitAge >= time.Second {
				waitsFor += fmt.Sprintf(" (it is %.0f s behind)", s.AppliedCommitAge.Seconds())
			}
		}
	}
	return best, waitsFor
}
