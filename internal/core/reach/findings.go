// Package reach decides whether other machines reach a host as well as they reach its rivals.
//
// Each candidate of a service probes the ports of a few others, and keeps the [Findings]. A host
// compares what its peers have found at it with what they have found elsewhere: see [Sight]. Only a
// difference counts. So a fault of all hosts, and a firewall that keeps all peers out, change nothing.
// A [Fault] follows the judgements over time. Package node/portwatch has the probes and the timers.
package reach

import (
	"net/netip"
	"slices"
)

// confirmingFailures is how many probes in a row have to fail. Fewer can be lost packets.
const confirmingFailures = 3

// Finding is what one host knows of one port of another host.
type Finding struct {
	// Failures is how many probes in a row have failed, up to confirmingFailures.
	Failures int `json:"failures,omitempty"`
	// IsRefused reports that the latest probe got a reset.
	IsRefused bool `json:"refused,omitempty"`
	// WasAccepted reports that any probe has succeeded.
	WasAccepted bool `json:"was_accepted,omitempty"`
}

// Accepted is the finding after a probe that has succeeded.
var Accepted = Finding{WasAccepted: true}

// Failed returns the finding after a probe that has failed.
func (f Finding) Failed(isRefused bool) Finding {
	f.Failures = min(f.Failures+1, confirmingFailures)
	f.IsRefused = isRefused
	return f
}

// Fails reports whether the latest probe has failed.
func (f Finding) Fails() bool { return f.Failures > 0 }

// Findings are those of one host. A port that it has not probed is missing.
type Findings map[netip.AddrPort]Finding

// at returns which of some hosts were probed at a port, and which of them have accepted.
func (all Findings) at(hosts []netip.Addr, port uint16) (probed, accepting []netip.Addr) {
	for _, host := range hosts {
		f, isProbed := all[netip.AddrPortFrom(host, port)]
		if isProbed {
			probed = append(probed, host)
		}
		if isProbed && !f.Fails() {
			accepting = append(accepting, host)
		}
	}
	return probed, accepting
}

// Family is IPv4 or IPv6.
type Family string

// The families.
const (
	IPv4 Family = "IPv4"
	IPv6 Family = "IPv6"
)

// FamilyOf returns the family of an address.
func FamilyOf(a netip.Addr) Family {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// Report is what a host tells its peers.
type Report struct {
	Findings Findings `json:"findings,omitempty"`
	// Routes are the families for which the host has a default route.
	Routes []Family `json:"routes,omitempty"`
}

// neighbours is how many peers a candidate probes, and how many probe it.
const neighbours = 3

// Ring returns the candidates that a host probes, and the candidates that probe it. rivals are the
// other living ones. In the order of their addresses, each host probes those that follow it. So the
// work of a host does not grow with the cluster.
func Ring(self netip.Addr, rivals []netip.Addr) (targets, probers []netip.Addr) {
	sorted := slices.SortedFunc(slices.Values(rivals), netip.Addr.Compare)
	next, _ := slices.BinarySearchFunc(sorted, self, netip.Addr.Compare)
	ring := slices.Concat(sorted[next:], sorted[:next])
	count := min(neighbours, len(ring))
	return ring[:count], ring[len(ring)-count:]
}
