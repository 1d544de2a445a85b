package sim

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/host/synprobe"
	"murakumo/internal/node/portwatch"
)

// This file has the port of the service at the own address of each host, and the default routes.

// Port is the port of the service after [Cluster.CheckPort].
const Port = 80

// exposure is how a machine meets the network. The zero value: its server listens at all addresses, no firewall
// is in the way, and it has a default route.
type exposure struct {
	mu          sync.Mutex // guards what follows
	way         Way
	sockets     []netip.Addr
	lacksRoute  bool
	cannotProbe bool
	probes      int
}

// CheckPort lets the check of all hosts name a port, so that they probe each other. Call it after [Cluster.OneActive].
func (c *Cluster) CheckPort() {
	script, err := expr.Parse(fmt.Sprint("tcp_check ", Port))
	if err != nil {
		c.t.Fatal(err)
	}
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) {
			for i := range cfg.HealthChecks {
				cfg.HealthChecks[i].Script = script // Env.Probe replaces it
			}
		})
	}
}

// SetPortWay decides what the firewall of the host does with probes: Open, Refused or Dropped.
func (h *Host) SetPortWay(way Way) {
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	h.exposure.way = way
}

// ListenAt lets the server of the host listen only at some addresses.
func (h *Host) ListenAt(addresses ...netip.Addr) {
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	h.exposure.sockets = addresses
}

// SetDefaultRoute adds or removes the default route of the host.
func (h *Host) SetDefaultRoute(isThere bool) {
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	h.exposure.lacksRoute = !isThere
}

// ForbidProbes takes CAP_NET_RAW from the daemon of the host.
func (h *Host) ForbidProbes() {
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	h.exposure.cannotProbe = true
}

// Probes returns how many ports the host has probed.
func (h *Host) Probes() int {
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	return h.exposure.probes
}

func (h *Host) network() *portwatch.Machine {
	return &portwatch.Machine{Probe: h.probePorts, Listening: h.listening, Watch: h.watchPackets, Routes: &h.exposure}
}

// probePorts stands for [synprobe.Probe].
func (h *Host) probePorts(ctx context.Context, targets []netip.AddrPort, timeout time.Duration) ([]synprobe.Result, error) {
	results := make([]synprobe.Result, len(targets))
	h.exposure.mu.Lock()
	h.exposure.probes += len(targets)
	cannotProbe := h.exposure.cannotProbe
	h.exposure.mu.Unlock()
	if cannotProbe {
		return results, nil
	}
	for i, target := range targets {
		results[i] = synprobe.Silent
		at := slices.IndexFunc(h.c.Hosts, func(other *Host) bool { return other.Addr == target.Addr() })
		if at >= 0 && h.c.Net.areNeighbours(h.Addr, target.Addr()) {
			results[i] = h.c.Hosts[at].answerProbe(target)
		}
	}
	if slices.Contains(results, synprobe.Silent) {
		select {
		case <-time.After(timeout):
		case <-ctx.Done():
			clear(results)
		}
	}
	return results, nil
}

// answerProbe returns what the machine does with a SYN. One without a daemon counts as switched off.
func (h *Host) answerProbe(target netip.AddrPort) synprobe.Result {
	sockets, _ := h.listening()
	isRunning := h.process() != nil
	accepts := func(s netip.AddrPort) bool {
		return s.Port() == target.Port() && (s.Addr().IsUnspecified() || s == target)
	}
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	switch {
	case !isRunning, h.exposure.way == Dropped:
		return synprobe.Silent
	case h.exposure.way == Refused, !slices.ContainsFunc(sockets, accepts):
		return synprobe.Refused
	}
	return synprobe.Accepted
}

// listening returns the sockets of the server. A broken one has none.
func (h *Host) listening() (all []netip.AddrPort, _ error) {
	if !h.Works() {
		return nil, nil
	}
	h.exposure.mu.Lock()
	defer h.exposure.mu.Unlock()
	if h.exposure.sockets == nil {
		return []netip.AddrPort{netip.AddrPortFrom(netip.IPv4Unspecified(), Port)}, nil
	}
	for _, a := range h.exposure.sockets {
		all = append(all, netip.AddrPortFrom(a, Port))
	}
	return all, nil
}

// Look is that of [portwatch.Routes].
func (e *exposure) Look() (isCut func(netip.Addr) bool) {
	if hasRoute, _ := e.Present(); hasRoute {
		return nil
	}
	return netip.Addr.Is4
}

// Present is that of [portwatch.Routes].
func (e *exposure) Present() (hasIPv4, hasIPv6 bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !e.lacksRoute, false
}
