package dbduty

import (
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/catalog"
	"murakumo/internal/database/rules"
	"murakumo/internal/node/publish"
)

// dbFacts collects what the rules need to know about the cluster. Nothing here blocks.
type dbFacts struct{ *dbBase }

// situation returns the input of a step.
func (f dbFacts) situation() rules.Situation {
	view := f.Catalog.View()
	at := rules.Situation{SiteOf: view.SiteOf}
	if lease := f.Leases.Get(f.name); lease != nil {
		value, version := lease.Value()
		at.LeaseVersion = uint64(version)
		if t, err := decodeTopology(value.Data); err == nil && t.Token == value.Token {
			at.SettledTopology = t
		}
		at.LeaseToken = lease.Grant().Token
		at.ArbiterDown = at.LeaseToken != 0 && !f.Leases.Arbiter.Works()
	}
	_, at.Paused = f.State.Pause(f.name)
	for _, host := range exclusive.Others(view, f.name) {
		member, _ := view.Member(host)
		at.Hosts = append(at.Hosts, rules.Peer{Host: host, Alive: member.Status == catalog.Alive})
		if isSilent(f.Gossip.Life(host), time.Now(), f.Config().Gossip.NodeLifetime) {
			at.Silent = append(at.Silent, host)
		}
	}
	at.SamePromise = samePromise(view, f.name)
	for _, e := range exclusive.Candidates(view, f.name) {
		if e.Candidate().Asynchronous {
			at.Asynchronous = append(at.Asynchronous, e.Owner)
		}
		if e.Candidate().LastResort {
			at.LastResorts = append(at.LastResorts, e.Owner)
		}
		if !e.Candidate().Healthy || e.Candidate().Reserved {
			at.Barred = append(at.Barred, e.Owner)
		}
		if e.Candidate().LagRank > 0 {
			at.Lagging = append(at.Lagging, e.Owner)
		}
	}
	return at
}

// samePromise returns [rules.Situation.SamePromise].
func samePromise(view *catalog.View, name string) (hosts []netip.Addr) {
	own := publish.Definition(view, name, view.Self())
	for _, host := range exclusive.Others(view, name) {
		member, _ := view.Member(host)
		other := publish.Definition(view, name, host)
		if member.Status == catalog.Alive && own.ProvesEqual(other, "synchronous", "strict") && own.HasSame(other, "sites") {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// candidacy returns the input of [rules.State.Obstacle], and the reason for a pause.
func (f dbFacts) candidacy() (c rules.Candidacy, pauseReason string) {
	pause, paused := f.State.Pause(f.name)
	return rules.Candidacy{
		Topology: topologyStore(f).cached(),
		Rivals:   contenders(f.Catalog.View(), f.name),
		Paused:   paused,
	}, pause.Why
}

// isSilent reports whether several heartbeats of a host are missing in a row. After twice the
// lifetime of a node, the table knows whether it is dead. If not, a firewall drops only its heartbeats.
func isSilent(l gossip.Life, now time.Time, lifetime time.Duration) bool {
	sendsHeartbeats := !l.Far && l.Every > 0
	silence := now.Sub(l.Last)
	return sendsHeartbeats && silence >= 4*l.Every && silence < 2*lifetime
}

// contenders returns the rivals that may get a head start. After a planned release, those that cannot take over get
// none: a move holds back all hosts but its target.
func contenders(v *catalog.View, name string) []rules.Peer {
	all, entries := rivals(v, name), exclusive.Candidates(v, name)
	latest := catalog.Entry{}
	for _, e := range entries {
		if e.Transition > latest.Transition {
			latest = e
		}
	}
	return slices.DeleteFunc(all, func(p rules.Peer) bool {
		isBarred := func(e catalog.Entry) bool { return e.Owner == p.Host && !e.Candidate().Healthy }
		return latest.Released && slices.ContainsFunc(entries, isBarred)
	})
}

// rivals returns the other hosts that take over a database by themselves.
func rivals(v *catalog.View, name string) (hosts []rules.Peer) {
	for _, e := range exclusive.Candidates(v, name) {
		if m, _ := v.Member(e.Owner); e.Owner != v.Self() && !e.Candidate().Reserved {
			hosts = append(hosts, rules.Peer{Host: e.Owner, Alive: m.Status == catalog.Alive})
		}
	}
	return hosts
}
