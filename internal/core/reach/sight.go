package reach

import (
	"net/netip"
	"slices"

	"murakumo/internal/lib/ports"
)

// Verdict is the result of a comparison.
type Verdict uint8

// The verdicts.
const (
	Undecided Verdict = iota // nothing was probed, or nothing shows a difference
	Reached                  // this host is not at fault
	Unreached                // this host fails where a rival passes
)

// Judgement is a verdict with its evidence.
type Judgement struct {
	Verdict Verdict
	// Better are the rivals that pass.
	Better []netip.Addr
	// Witnesses counts the peers whose failures show the difference.
	Witnesses int
	// IsRefused reports that one of them gets a reset.
	IsRefused bool
	// WasReached reports that this host is known to have passed once.
	WasReached bool
}

// Sight is all that a host knows at one time.
type Sight struct {
	Self netip.Addr
	Own  Findings
	// Reports are those that have just come, by peer.
	Reports map[netip.Addr]Report
}

// JudgePort compares a port of this host with the same port of its rivals.
//
// One probe that succeeds proves that the host is reached. A peer that fails is a witness only if
// it reaches a rival: otherwise the fault can be its own. In a pair it has no rival to try, and the
// probe of this host at that peer stands in.
func (s Sight) JudgePort(port uint16, rivals []netip.Addr) (j Judgement) {
	_, j.Better = s.Own.at(rivals, port)
	reachedByUs := slices.Clone(j.Better)
	isEarly := false
	for peer, report := range s.Reports {
		here, isProbed := report.Findings[netip.AddrPortFrom(s.Self, port)]
		if !isProbed {
			continue
		}
		if !here.Fails() {
			return Judgement{Verdict: Reached, WasReached: true}
		}
		isEarly = isEarly || here.Failures < confirmingFailures
		j.WasReached = j.WasReached || here.WasAccepted
		probed, accepting := report.Findings.at(rivals, port)
		j.Better = append(j.Better, accepting...)
		if len(accepting) > 0 || len(probed) == 0 && slices.Contains(reachedByUs, peer) {
			j.Witnesses++
			j.IsRefused = j.IsRefused || here.IsRefused
		}
	}
	if j.Witnesses > 0 && !isEarly {
		j.Verdict = Unreached
	}
	slices.SortFunc(j.Better, netip.Addr.Compare)
	j.Better = slices.Compact(j.Better)
	return j
}

// JudgeLostRoute compares a host that has lost its default route with its rivals.
func (s Sight) JudgeLostRoute(family Family, rivals []netip.Addr) Judgement {
	j := Judgement{WasReached: true}
	for _, rival := range rivals {
		if slices.Contains(s.Reports[rival].Routes, family) {
			j.Verdict = Unreached
			j.Better = append(j.Better, rival)
		}
	}
	return j
}

// Server is how a port of a service listens on this host.
type Server struct {
	// Sockets are the addresses at which programs listen at the port.
	Sockets []netip.Addr
	// MayStayLocal reports that clients need not find the port open now: a takeover runs something
	// that can open it, or a listener leads there.
	MayStayLocal bool
}

// ShouldAnswerAt reports whether a failed probe at the own address of a host says anything about
// its clients. It does not if the server only starts with a takeover, or has chosen other addresses,
// such as the virtual IP. A server that listens only at the loopback serves no client.
func (s Server) ShouldAnswerAt(own netip.Addr) bool {
	covers := func(socket netip.Addr) bool { return ports.Covers(socket, own) }
	isPublic := func(socket netip.Addr) bool { return !socket.IsLoopback() }
	isOnlyLocal := len(s.Sockets) > 0 && !slices.ContainsFunc(s.Sockets, isPublic)
	return slices.ContainsFunc(s.Sockets, covers) || isOnlyLocal && !s.MayStayLocal
}
