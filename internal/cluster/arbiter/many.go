package arbiter

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/lease"
)

// The methods of Arbiter in this file read and swap many leases at once.

const (
	// maxOpen bounds the requests of one call that are under way.
	maxOpen = 512
	// fetchWithin is how long a read waits for a voter that has just answered.
	fetchWithin = 500 * time.Millisecond
)

// askAll sends requests until all are answered or ctx is done, and reports the answers by the places of their requests.
//
// It sends a window of requests to one voter, and repeats only the last of them, to all of to. Voters answer in order. So when
// that one is answered, the others are answered or lost, and the next window goes to the voter that has answered. A voter that is
// slow or silent thus gets no more than for a single lease.
func (a *Arbiter) askAll(ctx context.Context, all []*request, voter netip.Addr, to []netip.Addr, report func(map[int]answer)) {
	a.identify(all...)
	for open := slices.Clone(all); len(open) > 0; {
		window := open[:min(maxOpen, len(open))]
		others, last := window[:len(window)-1], window[len(window)-1]
		answers, got := make(chan answer, len(window)), map[int]answer{}
		place := func(number uint64) int { return int(number - all[0].Number) }
		end := a.expect(answers, others...)
		a.sendRequests(voter, others)
		err := a.ask(ctx, *last, to, func(r answer) bool {
			voter, got[place(r.Number)] = r.from, r
			return true
		})
		end()
		for range len(answers) {
			r := <-answers
			got[place(r.Number)] = r
		}
		if report(got); err != nil {
			return
		}
		open = slices.DeleteFunc(open, func(r *request) bool { _, answered := got[place(r.Number)]; return answered })
	}
}

func (a *Arbiter) sendRequests(voter netip.Addr, requests []*request) {
	a.mu.Lock()
	known := a.known
	a.mu.Unlock()
	var packets []packet
	for _, r := range requests {
		packets = append(packets, packet{voter, message{Arbiter: known, Request: r}})
	}
	a.sendAll(packets)
}

// SwapAll is part of [lease.Arbiter].
func (a *Arbiter) SwapAll(ctx context.Context, swaps map[string]lease.Swap, report func(stored map[string]bool)) {
	var requests []*request
	for _, name := range slices.Sorted(maps.Keys(swaps)) {
		requests = append(requests, &request{Swap: &swap{name, swaps[name].Old, swaps[name].Value}})
	}
	a.mu.Lock()
	leader := a.leader
	a.leader = netip.Addr{} // if it is silent, it gets no further window
	a.mu.Unlock()
	a.askAll(ctx, requests, leader, a.Seated(), func(answers map[int]answer) {
		stored := map[string]bool{}
		a.mu.Lock()
		for i, got := range answers {
			stored[requests[i].Swap.Name], a.leader, a.worked = got.Swapped, got.from, time.Now()
		}
		a.mu.Unlock()
		report(stored)
	})
}

// remembered is a lease as it was read last. It has all changes up to an entry in the log of an arbiter.
type remembered struct {
	Lease
	arbiter Identity
	applied uint64
}

// knows reports whether the voter that gave an answer has nothing newer of this lease.
func (r remembered) knows(got answer) bool {
	return got.Applied != 0 && r.arbiter == got.arbiter && r.applied >= got.Applied
}

// ReadAll is part of [lease.Arbiter]. It reads one lease from a majority of the voters, and so learns how far their logs are. It
// fetches the other leases only from a voter that is further than when they were read last. In normal operation, none is.
func (a *Arbiter) ReadAll(ctx context.Context, names []string) map[string]lease.Seen {
	names = slices.Sorted(slices.Values(names))
	answers, _ := a.poll(ctx, names[0]) // without answers, nothing is read
	// The furthest voter goes first, and of equal ones that of this host.
	slices.SortFunc(answers, func(x, y answer) int {
		if x.Applied == y.Applied && x.from == a.Self {
			return -1
		}
		return cmp.Compare(y.Applied, x.Applied)
	})
	all := make(map[string]lease.Seen, len(names))
	remember := func(name string, got answer) { // callers hold mu
		r := a.read[name]
		if r.arbiter != got.arbiter {
			r = remembered{arbiter: got.arbiter}
		}
		if got.Lease.Version >= r.Version {
			r.Lease, r.applied = got.Lease, max(r.applied, got.Applied)
		}
		a.read[name], all[name] = r, lease.Seen{Value: r.Value, Version: r.Version}
	}
	for _, voter := range answers {
		var requests []*request
		a.mu.Lock()
		if voter.arbiter != a.known { // an operator has recovered the arbiter, and this voter does not know it yet
			a.mu.Unlock()
			continue
		}
		remember(names[0], voter)
		for _, name := range names[1:] {
			if r := a.read[name]; r.knows(voter) {
				all[name] = lease.Seen{Value: r.Value, Version: r.Version}
			} else {
				requests = append(requests, &request{Read: name})
			}
		}
		a.mu.Unlock()
		fetching, cancel := context.WithTimeout(ctx, fetchWithin)
		a.askAll(fetching, requests, voter.from, []netip.Addr{voter.from}, func(answers map[int]answer) {
			a.mu.Lock()
			defer a.mu.Unlock()
			for i, got := range answers {
				remember(requests[i].Read, got)
			}
		})
		cancel()
	}
	return all
}
