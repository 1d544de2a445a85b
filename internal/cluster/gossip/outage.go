package gossip

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// outage is a time in which this host hears no other one. It finds them dead, one after the other. One line about this host is shorter
// and more true. Only the loop uses it.
type outage struct {
	heard     time.Time       // when the latest message before it came; zero: there is no outage
	unplugged bool            // the network link was down
	logged    bool            // its beginning is in the log, so its end has to be there, too
	last      time.Time       // when this host was cut off last
	lost      []catalog.Owner // dead nodes that are not named in the log yet
}

// returnsWithin is how long nodes need to find each other after an outage. Suspicions from it can still end with a death.
const returnsWithin = 10 * time.Second

// watchOutage logs when an outage begins and ends, and which nodes are lost: at once, or after an outage if they are not back. It
// returns when to look again, or zero.
func (s *session) watchOutage(now time.Time) time.Time {
	g, o, heard := s.g, &s.outage, s.g.admission.latest()
	unplugged := g.unplugged.Load() && !g.cfg.LinkUp()
	g.unplugged.Store(unplugged)
	switch {
	case !o.heard.IsZero() && heard.After(o.heard):
		after := heard.Sub(o.heard).Round(100 * time.Millisecond).String()
		switch {
		case !o.logged:
		case o.unplugged && g.cfg.LinkUp():
			g.log.Info("the network link of this host is back, and other nodes respond", "after", after)
		default:
			g.log.Info("other nodes respond again", "after", after)
		}
		o.heard, o.last = time.Time{}, now
	case !o.heard.IsZero():
		if !o.unplugged || !g.cfg.LinkUp() { // otherwise the others may be dead
			o.last = now
		}
	case now.Sub(heard) < g.cfg.NodeLifetime/3: // more than three probes of memberlist; clients may use another link than the cluster
	case !unplugged && len(o.lost) == 0:
	case unplugged || !g.cfg.LinkUp():
		o.heard, o.last, o.unplugged = heard, now, true
		o.logged = g.minuteLog.Limited(slog.LevelWarn, "unplugged", "the network link of this host is down; it does not become active for any alias until the link is back",
			append(g.services(), "problem", problem.LinkDown.Code)...)
	case len(o.lost)+g.peers.aliveCount() > 1: // of two hosts, none can know which one has the fault
		o.heard, o.last, o.unplugged = heard, now, false
		o.logged = g.minuteLog.Limited(slog.LevelWarn, "isolated", "no other node responds: the network of this host may be down",
			append(g.services(), "problem", problem.Alone.Code)...)
	}
	settled := now.Sub(o.last) >= returnsWithin
	g.unsettled.Store(!settled)
	isOver := o.heard.IsZero()
	g.inFlux.Store(!settled && (isOver || o.unplugged || g.peers.aliveCount() > 0))
	if settled {
		for _, of := range o.lost {
			if p, _ := g.peers.get(of); p.status() == catalog.Dead && !g.removals.removed(of) {
				g.log.Warn("node lost", "peer", of.String(), "problem", problem.Dead.Code)
			}
		}
		o.lost = nil
	}
	if settled && o.heard.IsZero() && !unplugged {
		return time.Time{}
	}
	return now.Add(time.Second)
}

// IsInFlux reports whether this host has no link, or is still losing the others in a cut of its own, or finding them after it.
func (g *Gossip) IsInFlux() bool { return g.inFlux.Load() }

// services returns attributes with the aliases for which this node is active: those that it keeps during an outage, and the
// exclusive ones, which it releases when their leases end.
func (g *Gossip) services() (attributes []any) {
	names := make(map[string][]string)
	for r := range g.cat.View().Own().Records() {
		if r.Duty == catalog.DutyActive {
			key := "keeps"
			if r.Candidate().Lease != 0 {
				key = "releases"
			}
			names[key] = append(names[key], r.Name)
		}
	}
	for _, key := range []string{"keeps", "releases"} {
		if all := names[key]; len(all) > 0 {
			attributes = append(attributes, key, strings.Join(slices.Compact(all), ", ")) // an alias has a record for each address
		}
	}
	return attributes
}
