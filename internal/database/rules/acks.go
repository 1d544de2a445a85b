package rules

import "net/netip"

// This file is about replicas that acknowledge commits before they have synced or read them. After a
// power failure or damage, such a host has true data, but may lack the last commits that it has
// acknowledged: see [database.Status.UnprovenAcks].

// countsAsReport reports whether a host is one of the hosts that a takeover needs (rule 3, enough
// reports). Unproven acknowledgements do no harm if the last primary has reported, because it synced
// each commit before it sent it. Nor does a replica that has fallen below the floor.
func (s *step) countsAsReport(host netip.Addr) bool {
	return s.hasIntactData(host) || s.hasAllItSynced(host) && s.hasLastPrimaryReported()
}

// hasAllItSynced reports whether the data of a host are intact, apart from unproven acknowledgements.
func (s *step) hasAllItSynced(host netip.Addr) bool {
	if host == s.cfg.Self {
		own := s.assess()
		return own.Grade == Intact || own.OnlyAcksUnproven
	}
	r, ok := s.usableReport(host)
	return ok && r.HasAllItSynced()
}

// hasLastPrimaryReported reports whether the takeover has the data of the last primary. What that
// host acknowledged as a replica does not matter: it fetched everything before it stored its promotion.
func (s *step) hasLastPrimaryReported() bool {
	t := s.Lease.Topology
	if s.isDoubtful() { // it can be any data host, and the newest group lists them all
		return t.newest().AwaitedHosts(s.hasAllItSynced) == nil
	}
	return s.hasAllItSynced(t.Primary) && !s.isSetBack(t.Primary)
}
