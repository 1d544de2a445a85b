package rules

import (
	"errors"
	"net/netip"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// This file has rule 32, sites narrow the choice. A shape decides only which replicas a primary puts
// into its sync group, and which hosts take over without an order. A takeover goes by the stored groups
// as always, so no site and no shape can make it lose a commit.
//
//	                   commits wait for          if too few follow, for   takes over by itself
//	zones              replicas in other sites   the other replicas       any host
//	disaster recovery  replicas in its site      those without a site     a host in the primary's site
//
// A host without a site is neither near nor far.

var errRemote = errors.New("the primary is in another site, which it leaves only by mrkmctl move or mrkmctl promote")

// Home has the site and the shape of the last primary that has confirmed a commit. Stored data of 0.11 have none.
type Home struct {
	Site  string        `json:"site,omitempty"`
	Shape catalog.Shape `json:"shape,omitempty"`
}

func isNear(a, b string) bool { return a != "" && a == b }

func isFar(a, b string) bool { return a != "" && b != "" && a != b }

// siteOf returns the site of another host, "" if it has none or that is not known.
func (s *step) siteOf(host netip.Addr) string {
	if s.env.SiteOf == nil {
		return ""
	}
	return s.env.SiteOf(host)
}

// prefers reports whether a primary in one site prefers a replica in another one. Without a shape, or
// without a site, it prefers all.
func prefers(shape catalog.Shape, primary, replica string) bool {
	switch {
	case shape == catalog.NoShape || primary == "":
		return true
	case shape == catalog.Zones:
		return isFar(primary, replica)
	}
	return isNear(primary, replica)
}

func (s *step) isPreferred(host netip.Addr) bool {
	return prefers(s.cfg.Shape, s.cfg.Site, s.siteOf(host))
}

// isRemoteReplica reports whether commits never wait for a host because of its site.
func (s *step) isRemoteReplica(host netip.Addr) bool {
	return s.cfg.Shape == catalog.DisasterRecovery && isFar(s.cfg.Site, s.siteOf(host))
}

// bySite returns the replicas of a list for which commits wait. If there are some preferred ones, but too
// few, it adds only as many as are missing. So each commit still needs all that are preferred.
func (s *step) bySite(replicas []Peer, narrow func([]Peer) []Peer) []Peer {
	preferred := narrow(without(replicas, func(p Peer) bool { return !s.isPreferred(p.Host) }))
	others := narrow(without(replicas, func(p Peer) bool { return s.isPreferred(p.Host) }))
	if len(preferred) == 0 {
		return others
	}
	newest := s.Lease.Topology.newest()
	members := without(others, func(p Peer) bool { return !newest.Has(p.Host) })
	others = append(members, without(others, func(p Peer) bool { return newest.Has(p.Host) })...)
	missing := max(0, s.cfg.Synchronous-len(preferred))
	return append(preferred, others[:min(missing, len(others))]...)
}

// groupBySite returns the sync group of this host and the replicas of a list for which commits wait.
func (s *step) groupBySite(replicas []Peer) database.SyncGroup {
	return s.groupWith(s.bySite(replicas, slices.Clone))
}

// strictGroup returns the group for which strict commits wait when too few replicas are present.
func (s *step) strictGroup() database.SyncGroup {
	return s.groupBySite(s.withoutAsynchronous(s.otherHosts()))
}

// spansSites reports whether each commit of this host under a group needs a replica in another site.
func (s *step) spansSites(g database.SyncGroup) bool {
	return g.Acks > len(without(g.Without(s.cfg.Self), s.isFarHost))
}

func (s *step) isFarHost(host netip.Addr) bool { return isFar(s.cfg.Site, s.siteOf(host)) }

// missesZones reports whether a group lets commits stay in one site, against the shape.
func (s *step) missesZones(g database.SyncGroup) bool {
	return s.cfg.Shape == catalog.Zones && !s.spansSites(g)
}

// givesUpZones is like missesZones, once a replica in another site is a member. Strict commits then wait for one.
func (s *step) givesUpZones(g database.SyncGroup) bool {
	return s.missesZones(g) && slices.ContainsFunc(s.Lease.Topology.newest().Hosts, s.isFarHost)
}

// isSpare reports whether a replica stays outside the sync group, because preferred members confirm the commits.
func (s *step) isSpare(host netip.Addr) bool {
	members := s.Lease.Topology.newest().Without(s.cfg.Self)
	streaming := without(members, func(member netip.Addr) bool { return !s.isStreaming(member) })
	return !s.isPreferred(host) && len(streaming) >= s.cfg.Synchronous && slices.ContainsFunc(streaming, s.isPreferred)
}

// dueHome returns the home that a topology of this host stores. The database has moved when a commit is
// confirmed here. If a move fails before that, the former site takes over again by itself.
func (s *step) dueHome(t Topology) Home {
	if t.Site == "" || s.Phase == Primary && s.AsPrimary.CommitTested {
		return Home{Site: s.cfg.Site, Shape: s.cfg.Shape}
	}
	return t.Home
}

// IsRemote reports whether only an operator may make this host the primary, because it is not in the site of the last one.
func (s State) IsRemote(cfg Config) bool {
	home := s.Data.Watermark.Home
	return s.recovers(cfg) && home.Site != "" && !isNear(home.Site, cfg.Site)
}

// recovers reports whether the database has disaster recovery. The file of this host or of the last primary is enough for that.
func (s State) recovers(cfg Config) bool {
	return s.Data.Watermark.Home.Shape == catalog.DisasterRecovery || cfg.Shape == catalog.DisasterRecovery
}

// AwaitsMove reports whether this host is remote, and no order lets it take over now.
func (s State) AwaitsMove(cfg Config) bool {
	return s.IsRemote(cfg) && !s.HoldsLease() && !s.hasPromotionOrder()
}

// leavesSite reports whether a takeover by this host would move the primary to another site without an order.
func (s State) leavesSite(cfg Config, t Topology) bool {
	return s.IsRemote(cfg) && !s.hasPromotionOrder() && !s.Orders.Adopted && t.Primary != cfg.Self
}

// IsSecondChoice reports whether the primary prefers the replicas of other sites than that of this host. Then
// it is no sign of older data that this host is outside the sync group.
func (s State) IsSecondChoice(cfg Config) bool {
	home := s.Data.Watermark.Home
	return !prefers(home.Shape, home.Site, cfg.Site)
}

// trackSites records what the commits of a primary survive.
func (s *step) trackSites() {
	if s.Phase == Primary && s.cfg.Shape != catalog.NoShape {
		s.AsPrimary.SpansSites = s.spansSites(s.reportedSyncGroup())
	}
}

// summarizeSites fills in what a primary promises about sites.
func (s State) summarizeSites(cfg Config, d *dbreport.Summary) {
	if cfg.Shape != catalog.NoShape {
		d.Shape, d.Site, d.SpansSites = cfg.Shape.String(), cfg.Site, s.AsPrimary.SpansSites
	}
}
