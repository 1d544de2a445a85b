package rules

import (
	"cmp"
	"net/netip"
	"slices"
	"testing"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/modelserver"
	"murakumo/internal/testkit/needs"
)

// This file has the reasons for copies over good data: deleted log, and the order of an operator.

// withCopies is added to any seed: primaries delete their log, and an operator orders rebuilds.
const withCopies = 1 << 25

// TestModelOfCopies: all hosts follow in the end, although no operator helps with deleted log, and
// although a primary can die after a rebuild was ordered.
func TestModelOfCopies(t *testing.T) {
	playChosen(t, []uint64{
		21508902589, // both servers are down and to be rebuilt, and the arbiter has lost its state
		25803872682, // a pause begins and ends while a host that is to be rebuilt queries its primary
	})
	n, skipped := uint64(cmp.Or(*histories, needs.Size(400, 1000, 40_000))), skippedHistories(t)
	for _, kind := range []uint64{0, withImages, withPauses, withSets} {
		if seed, what := play(t, kind+withCopies+skipped, n/8, ""); what != "" {
			t.Fatalf("%s; to see it: go test ./internal/database/rules -run TestSeed -v -seed %d", what, seed)
		}
	}
}

// deleteLog lets the primary delete the log of its confirmed transactions. Other hosts cannot fetch
// them from it then, so it has to be able to take over itself.
func (m *model) deleteLog() {
	if m.holder != nobody && m.unable == nobody && m.hosts[m.holder].IsWritable() {
		p := &m.hosts[m.holder]
		p.Deleted = p.Confirmed
		m.logf("%d deletes its log up to %d", m.holder, p.Deleted)
	}
}

// orderRebuild is the order of an operator, at any time. The remaining hosts have to be able to take over.
func (m *model) orderRebuild(i int) {
	if h := &m.hosts[i]; h.state == running && m.unable == nobody && h.step.RefuseRebuild() == NoRefusal {
		m.logf("%d is to be rebuilt", i)
		m.advance(i, Rebuild{})
	}
}

// isAboutToCopy reports whether a host replaces its data as soon as the primary has responded. With
// strict, it stays in the sync group meanwhile.
func (m *model) isAboutToCopy(i int) bool {
	recovery := m.hosts[i].step.Recovery
	return recovery.RebuildOrdered || recovery.ReplacesOldState
}

// summaries returns what the hosts respond that a host reaches.
func (m *model) summaries(i int, hosts []netip.Addr) map[netip.Addr]dbreport.Summary {
	all := map[netip.Addr]dbreport.Summary{}
	for _, host := range hosts {
		if j := modelserver.HostOf(host); m.linked(i, j) && m.hosts[j].state == running {
			all[host] = m.hosts[j].step.Summary(m.configOf(j))
		}
	}
	return all
}

// expectOneCopy fails if a host gives up its data while another host has done the same, both without
// an order. Only a host that is unknown, or silent for too long, is not waited for.
func (m *model) expectOneCopy(i int, next State) {
	before := m.hosts[i].step
	silentSince := before.Recovery.SilenceSince
	hasLostPatience := !silentSince.IsZero() && m.now.Sub(silentSince) >= silentHostWait
	if next.Task.ID == before.Task.ID {
		return
	}
	m.hosts[i].hasTurn = before.claimsTurn() && next.Task.Kind == Copying && !hasLostPatience
	for j, o := range m.hosts[:m.n] {
		isKnown := slices.Contains(before.AsReplica.Topology.DataHosts, modelserver.Addr(j))
		bothHaveTurn := m.hosts[i].hasTurn && o.hasTurn && o.step.Task.Kind == Copying
		if j != i && isKnown && bothHaveTurn {
			m.fail("hosts %d and %d copy together", i, j)
		}
	}
}
