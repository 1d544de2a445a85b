package vip

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/failover"
	"murakumo/internal/host/synprobe"
	"murakumo/internal/host/traffic"
)

// This file finds out by TCP whether another machine serves a virtual IP for which no neighbour
// can answer. A takeover waits for such a machine, so a false answer would be an outage without an
// end. An answer counts only if it is proven to come from a server on another machine.

const (
	// trialPause is the time after a round that was accepted.
	trialPause = 200 * time.Millisecond
	// silentRounds is how many rounds in a row must fail to end a wait. Each has three SYNs.
	silentRounds = 2
	// unusedPort is that of tcpmux (RFC 1078), which no server has.
	unusedPort = 1
)

// trial sends SYNs to the ports of one alias.
type trial struct {
	targets []netip.AddrPort
	end     context.CancelFunc
	found   failover.Trial // guarded by Manager.mu
}

// Try sends SYNs to the targets of an alias, until it is called with other targets or without any.
// A round waits for answers until the timeout. Tried returns the result.
func (m *Manager) Try(alias string, targets []netip.AddrPort, timeout time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.trials[alias]; t != nil {
		if slices.Equal(t.targets, targets) {
			return
		}
		t.end()
		delete(m.trials, alias)
		m.tell(alias)
	}
	if len(targets) == 0 {
		return
	}
	t := &trial{targets: targets}
	t.end = m.begin(func(ctx context.Context) { m.runTrial(ctx, alias, t, timeout) })
	m.trials[alias] = t
}

// Tried returns what the SYNs of Try have shown.
func (m *Manager) Tried(alias string) failover.Trial {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.trials[alias]; t != nil {
		return t.found
	}
	return failover.Trial{}
}

// runTrial runs rounds until ctx is done.
func (m *Manager) runTrial(ctx context.Context, alias string, t *trial, timeout time.Duration) {
	var server netip.AddrPort // the proven one
	for failed := 0; ctx.Err() == nil; {
		next := time.Now().Add(trialPause)
		switch {
		case !server.IsValid():
			server = findServer(ctx, t.targets, timeout)
		case len(accepted(ctx, timeout, server)) > 0:
			failed = 0
		default:
			failed++
		}
		if failed == silentRounds {
			server = netip.AddrPort{}
			failed = 0
		}
		m.noteTrial(alias, t, failover.Trial{HasResult: true, Server: server})
		sleep(ctx, time.Until(next))
	}
}

func (m *Manager) noteTrial(alias string, t *trial, found failover.Trial) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.found != found {
		t.found = found
		m.tell(alias)
	}
}

// findServer returns a target at which a server on another machine accepts connections; invalid:
// there is no proof of one. It takes at most twice the timeout.
func findServer(ctx context.Context, targets []netip.AddrPort, timeout time.Duration) netip.AddrPort {
	open := accepted(ctx, timeout, targets...)
	if len(open) == 0 {
		return netip.AddrPort{}
	}
	server := open[0]
	unused := netip.AddrPortFrom(server.Addr(), unusedPort)
	watching, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	acceptsAll := false // as a proxy or a firewall on the way may
	isRemote := traffic.SeesSYNACK(watching, server, func() {
		acceptsAll = slices.Contains(accepted(ctx, timeout, server, unused), unused)
	})
	if !isRemote || acceptsAll {
		return netip.AddrPort{}
	}
	return server
}

// accepted returns the targets that answer a SYN with a SYN-ACK.
func accepted(ctx context.Context, timeout time.Duration, targets ...netip.AddrPort) (open []netip.AddrPort) {
	results, _ := synprobe.Probe(ctx, targets, timeout) // not knowing must not keep a service down
	for i, result := range results {
		if result == synprobe.Accepted {
			open = append(open, targets[i])
		}
	}
	return open
}
