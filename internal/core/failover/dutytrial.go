package failover

import (
	"net/netip"

	"murakumo/internal/core/catalog"
)

// This file keeps a standby from replacing a silent node that still serves, where no neighbour can
// answer for the VIPs: in a routed network, and in a cloud. The standby sends SYNs to the ports of
// the service at the VIPs, and waits as long as another machine accepts them. This trial begins
// while the heartbeats are late, so it does not delay the takeover from a dead host.

// Trial is what the SYNs of a standby have shown.
type Trial struct {
	HasResult bool
	// Server is where another machine accepts connections; invalid: none does.
	Server netip.AddrPort
}

// With adds the result of a trial to what the neighbours know.
func (p Probe) With(t Trial) Probe {
	p.Tried = t.HasResult
	if p.Holder == "" && t.Server.IsValid() {
		p.Holder = "another machine accepts connections at " + t.Server.String()
		p.Link = t.Server.String()
	}
	return p
}

// needsTrial reports whether a SYN-ACK from the VIPs would keep this node waiting.
// For an exclusive alias it would not: the lease decides. Nor with follow: a demoted server accepts connections, too.
func (d *dutyStep) needsTrial() bool {
	_, found := d.find(d.mayServeUnheard)
	return found && d.at.Probe.Routed && !d.rule.Exclusive && !d.rule.Follows
}

// mayServeUnheard reports whether a candidate is silent, and served when it was heard last. A kernel
// accepts connections for a server that hangs, too, so a failed check counts for more than a SYN-ACK.
func (d *dutyStep) mayServeUnheard(c Candidate) bool {
	serves := c.claims() && (c.Healthy || c.Serving) && !c.Left
	return serves && d.isLate(c) && !d.wasReplaced(c.Owner)
}

// wasReplaced reports whether this node has heard another active node since it heard that one.
func (d *dutyStep) wasReplaced(node catalog.Owner) bool {
	return d.Predecessor.Node.IsValid() && d.Predecessor.Node != node
}

// awaitsTrial reports whether a trial is needed, and has no result yet.
func (d *dutyStep) awaitsTrial() bool { return d.needsTrial() && !d.at.Probe.Tried }

// triesVIPs reports whether the trial is to run.
func (d *dutyStep) triesVIPs() bool { return d.Probing && !d.hasDuty() && d.needsTrial() }
