package rules

import (
	"cmp"
	"net/netip"
	"slices"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/database"
	"murakumo/internal/database/modelserver"
	"murakumo/internal/testkit/needs"
)

// This file puts the hosts of the model into sites (rule 32, sites narrow the choice). No confirmed commit
// is ever lost, also not by a move: the rest of the model demands that. The laws of the shapes are:
//
//   - Zones: if the primary says that its commits span sites, any one site can be lost for good. Another
//     host then has all confirmed commits, and takes over without an operator. With strict, each commit
//     needs a replica in another site.
//   - Disaster recovery: no commit waits for another site, and the primary leaves its site only by an order.

// withShapes is added to any seed: the hosts have sites, and the database has a shape.
const withShapes = 1 << 63

// layout is where the hosts are.
type layout struct {
	sites [maxHosts]string
	// ordered are the hosts that have had the order of an operator since they last got the lease.
	ordered [maxHosts]bool
	// staysFar reports that each host has always had a replica in another site.
	staysFar bool
	// unaided reports that no operator gives up hosts.
	unaided bool
}

// place chooses the sites and the shape. The history begins when the first primary has its group.
func (m *model) place() {
	m.rule.Shape = catalog.DisasterRecovery
	if m.rule.Synchronous > 0 && m.chance(2) {
		m.rule.Shape = catalog.Zones
	}
	for i := range m.n {
		m.sites[i] = []string{"a", "a", "a", "b", "b", "b", "c", "c", ""}[m.r.IntN(9)]
	}
	m.sites[0] = "a"
	m.logf("sites %q, %v, strict: %v", m.sites[:m.n], m.rule.Shape, m.rule.Strict)
	m.always = 0 // the shapes have their own laws about groups
	m.topology.Home = Home{Site: m.sites[0], Shape: m.rule.Shape}
	for i := range m.n {
		h := &m.hosts[i]
		h.watermark.Home = m.topology.Home
		h.step.Data.Watermark = h.watermark
	}
	if m.rule.Synchronous == 0 {
		return
	}
	a, first := &m.hosts[0], m.topology.newest()
	first.Hosts = without(first.Hosts, func(h netip.Addr) bool { return h != modelserver.Addr(0) && !m.isFirstChoice(0, h) })
	first.Acks = min(first.Acks, len(first.Hosts)-1)
	a.Group, a.NextGroup, m.topology.SyncGroups = first, first, []database.SyncGroup{first}
	m.staysFar = m.rule.Shape == catalog.Zones && first.Acks > 0 && !m.cast && !slices.Contains(m.sites[:m.n], "")
}

func (m *model) siteOf(host netip.Addr) string { return m.sites[modelserver.HostOf(host)] }

func (m *model) isElsewhere(primary int, host netip.Addr) bool {
	return m.sites[primary] != "" && m.siteOf(host) != "" && m.siteOf(host) != m.sites[primary]
}

// isFirstChoice reports whether the shape asks a primary to wait for a host.
func (m *model) isFirstChoice(primary int, host netip.Addr) bool {
	if m.rule.Shape == catalog.Zones {
		return m.isElsewhere(primary, host)
	}
	return m.siteOf(host) == m.sites[primary]
}

// needsOtherSite reports whether the members in the primary's site cannot confirm a commit by themselves.
func (m *model) needsOtherSite(primary int, g database.SyncGroup) bool {
	return len(without(g.Without(modelserver.Addr(primary)), func(h netip.Addr) bool { return m.isElsewhere(primary, h) })) < g.Acks
}

// checkConfirmers fails if a primary confirms a commit with replicas that its shape rules out.
func (m *model) checkConfirmers(i int) {
	g := m.hosts[i].Group
	isElsewhere := func(h netip.Addr) bool { return m.isElsewhere(i, h) }
	if m.rule.Shape == catalog.DisasterRecovery && g.Acks > 0 && slices.ContainsFunc(g.Hosts, isElsewhere) {
		m.fail("commits of host %d wait for another site: %v", i, g)
	}
	if m.staysFar && m.rule.Strict && !m.needsOtherSite(i, g) {
		m.fail("host %d confirms in one site, with the group %v", i, g)
	}
}

// isGroupOfShape reports whether a primary waits for all replicas of its first choice, and for as many as it can.
func (m *model) isGroupOfShape(g database.SyncGroup, primary int) bool {
	able, hasFirstChoice := 0, false
	for i := range m.n {
		host := modelserver.Addr(i)
		isRemote := m.rule.Shape == catalog.DisasterRecovery && m.isElsewhere(primary, host)
		if i == primary || !m.hosts[i].Member || m.async[i] || isRemote {
			continue
		}
		able++
		if m.isFirstChoice(primary, host) {
			hasFirstChoice = true
			if !g.Has(host) {
				return false
			}
		}
	}
	spans := m.rule.Shape != catalog.Zones || !hasFirstChoice || m.needsOtherSite(primary, g)
	return spans && g.Acks == min(able, m.rule.Synchronous) && m.topology.Site == m.sites[primary]
}

// isNeededBySite reports whether strict commits could wait for ever without a host, because its site has too few others.
func (m *model) isNeededBySite(i int) bool {
	others := 0
	for j := range m.n {
		if j != i && m.hosts[j].Member && m.sites[j] == m.sites[i] {
			others++
		}
	}
	return m.rule.Shape != catalog.NoShape && m.rule.Strict && (others <= m.rule.Synchronous || m.sites[i] == "" || m.cast)
}

// moveTo is the move of an operator: the target may take over, and the primary stops.
func (m *model) moveTo(i int) {
	if m.holder == nobody || m.holder == i || m.hosts[i].state != running {
		return
	}
	m.promoteHost(i, nil)
	if p := m.holder; p != nobody {
		if h := &m.hosts[p]; h.lease != 0 && h.state == running && !h.takes && !h.gives {
			h.gives = true
			m.advance(p, Leave{Planned: true, TransitionID: m.startTransition(p)})
		}
	}
}

// checkHome fails if the arbiter stores a primary in another site, and no operator has ordered that.
func (m *model) checkHome(next Topology) {
	home, i := m.topology.Site, modelserver.HostOf(next.Primary)
	if m.rule.Shape != catalog.DisasterRecovery || next.Primary == m.topology.Primary {
		return
	}
	if home != "" && m.sites[i] != home && !m.ordered[i] {
		m.fail("the primary leaves the site %s by itself, for host %d", home, i)
	}
}

// loseSite destroys the primary's site while clients write, if the primary has promised zones. Nobody helps.
func (m *model) loseSite() {
	old := m.holder
	if m.rule.Shape != catalog.Zones || m.failure != "" {
		return
	}
	m.advance(old, m.poll(old))
	if m.hosts[old].step.Summary(m.configOf(old)).MissesZones() {
		return
	}
	for range 10 {
		m.write(old)
		i := m.r.IntN(m.n)
		m.stream(i)
		m.servers.DeliverAck(old, i)
	}
	m.logf("the site %s is lost", m.sites[old])
	m.unable, m.unaided = nobody, true
	hasSuccessor := false
	for i := range m.n {
		if m.isElsewhere(old, modelserver.Addr(i)) {
			hasSuccessor = hasSuccessor || m.hosts[i].Member && !m.reserved[i]
		} else { // a host without a site can be anywhere
			m.losePower(i)
		}
	}
	if !hasSuccessor {
		return
	}
	for range 400_000 {
		m.now = m.now.Add(time.Duration(m.r.IntN(4)) * time.Millisecond)
		m.daemon(m.r.IntN(m.n))
		m.stream(m.r.IntN(m.n))
		if p := m.holder; p != nobody && m.hosts[p].step.Phase == Primary {
			if m.confirmedOn(p) < m.truth.Len {
				m.fail("confirmed transactions were lost with a site")
			}
			return
		}
	}
	m.fail("no host takes over after the loss of a site")
}

func TestModelOfSites(t *testing.T) {
	n, skipped := uint64(cmp.Or(*histories, needs.Size(400, 5000, 40_000))), skippedHistories(t)
	for _, kind := range []uint64{0, withRoles, withLag, withObedientDuty, withSets} {
		if seed, what := play(t, kind+withShapes+skipped, n/24, ""); what != "" {
			t.Fatalf("%s; to see it: go test ./internal/database/rules -run TestSeed -v -seed %d", what, seed)
		}
	}
}
