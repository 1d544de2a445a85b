package portwatch

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/reach"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/synprobe"
)

// This file probes the ports of other hosts.

// probeTimeout ends a probe before the next busy round.
const probeTimeout = 900 * time.Millisecond

// plan is whom this host probes and asks. Many services share one entry, and a round does not look at them.
type plan struct {
	// view and applied are what it was made of.
	view    *catalog.View
	applied int

	hasServices bool
	targets     []netip.AddrPort
	probers     []netip.Addr
	// rivals has the other living candidates by alias.
	rivals map[string][]netip.Addr
}

// updatePlan makes a new plan if the table or the configuration has changed.
func (w *Watcher) updatePlan() {
	view := w.View()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.plan.view == view && w.plan.applied == w.applied {
		return
	}
	w.plan = plan{view: view, applied: w.applied, hasServices: len(w.services) > 0, rivals: map[string][]netip.Addr{}}
	targets, probers := map[netip.AddrPort]bool{}, map[netip.Addr]bool{}
	for alias, s := range w.services {
		rivals := rivalsOf(view, alias)
		w.plan.rivals[alias] = rivals
		following, preceding := reach.Ring(view.Self(), rivals)
		for _, host := range following {
			for _, port := range s.Probed {
				targets[netip.AddrPortFrom(host, port)] = true
			}
		}
		for _, host := range preceding {
			probers[host] = true
		}
	}
	w.plan.targets = slices.Collect(maps.Keys(targets))
	w.plan.probers = slices.Collect(maps.Keys(probers))
}

// rivalsOf returns the other living candidates of an alias. One with a loopback address shares the ports of this machine.
func rivalsOf(view *catalog.View, alias string) (rivals []netip.Addr) {
	for _, e := range view.Rivals(alias).Entries() {
		isRival := e.Owner != view.Self() && roster.FormOf(e.Record) == roster.Single && !e.Owner.IsLoopback()
		if isRival && !slices.Contains(rivals, e.Owner) {
			rivals = append(rivals, e.Owner)
		}
	}
	return rivals
}

// probe tries all targets once. It returns the findings before and after that, which nobody may change.
func (w *Watcher) probe(ctx context.Context) (before, found reach.Findings) {
	var results []synprobe.Result
	if len(w.plan.targets) > 0 {
		results, _ = w.Machine.Probe(ctx, w.plan.targets, probeTimeout) // what was not probed counts as reached
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	before = w.findings
	found = reach.Findings{}
	for i, result := range results {
		switch target := w.plan.targets[i]; result {
		case synprobe.Accepted:
			found[target] = reach.Accepted
		case synprobe.Refused, synprobe.Silent:
			found[target] = before[target].Failed(result == synprobe.Refused)
		}
	}
	w.findings = found
	return before, found
}

// beginsToFail reports whether a row of failures has grown. It does so only until it counts.
func beginsToFail(before, found reach.Findings) bool {
	for target, f := range found {
		if f.Failures > before[target].Failures {
			return true
		}
	}
	return false
}
