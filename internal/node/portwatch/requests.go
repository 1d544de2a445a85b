package portwatch

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/reach"
)

const (
	// askTimeout is how long a round waits for the reports of peers.
	askTimeout = 600 * time.Millisecond
	// remindAfter is when a host hears again of failures that have not changed. Behind a firewall that
	// keeps all peers out, they last for ever.
	remindAfter = time.Minute
)

// findingsRequest returns the latest findings of a host, and nil if its release lacks the request. It never waits for a probe.
var findingsRequest = call.Declare[question, *reach.Report]("port-findings", call.Direct)

// question asks for the findings of a host. It names no port: a host probes only what its own file has.
type question struct {
	// News are the hosts that should ask the sender for its findings.
	News []netip.Addr `json:"news,omitempty"`
	// IsUrgent asks for new probes, whose findings a later question gets.
	IsUrgent bool `json:"urgent,omitempty"`
}

func (w *Watcher) handleFindings(_ context.Context, _ netip.Addr, q question) *reach.Report {
	report := new(reach.Report)
	hasIPv4, hasIPv6 := w.Machine.Routes.Present()
	if hasIPv4 {
		report.Routes = append(report.Routes, reach.IPv4)
	}
	if hasIPv6 {
		report.Routes = append(report.Routes, reach.IPv6)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	report.Findings = w.findings
	w.hasNews = w.hasNews || slices.Contains(q.News, w.View().Self())
	if w.hasNews || q.IsUrgent {
		w.due.Set()
	}
	return report
}

// news returns the hosts that new findings concern. A host that fails has to hear of any change,
// because its verdict depends on its rivals, too.
func (w *Watcher) news(before, found reach.Findings) (hosts []netip.Addr) {
	isDue := !maps.Equal(before, found) || time.Since(w.reminded) >= remindAfter
	if !isDue {
		return nil
	}
	w.reminded = time.Now()
	for target, f := range found {
		if f != before[target] || f.Fails() {
			hosts = append(hosts, target.Addr())
		}
	}
	return sortedSet(hosts)
}

// ask sends a question to the hosts that probe this one, and to those for which it has news.
func (w *Watcher) ask(ctx context.Context, q question) map[netip.Addr]reach.Report {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	reports := map[netip.Addr]reach.Report{}
	for host, report := range findingsRequest.AskAll(ctx, w.Peers, sortedSet(slices.Concat(w.plan.probers, q.News)), q) {
		if report != nil {
			reports[host] = *report
		}
	}
	return reports
}

func sortedSet(hosts []netip.Addr) []netip.Addr {
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.Compact(hosts)
}
