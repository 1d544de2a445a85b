package rules

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"murakumo/internal/database/modelserver"
	"murakumo/internal/testkit/needs"
)

// This file has the histories in which an operator replaces the data. This operator is hasty, and
// does not wait until the other hosts have yielded: no rule may depend on that.

// withReplacements is added to seeds from withPauses on.
const withReplacements = 1 << 28

// withTwins is withPauses, and the operator also tries the backup on a second host.
const withTwins = 8 << 32

// chosenReplacements is like chosen.
var chosenReplacements = []uint64{
	withPauses + withReplacements + withObedientDuty + 1560380, // the command misses a host with the same backup
	withVolatile + withReplacements + 3498497,                  // the only server with the new data starts with the backup again
	withVolatile + withReplacements + 3848934,                  // the same, and a host that never joined has the lease
	21751422050, // a backup from before the replacement has a timeline that the new data have, too
	26039202116, // a replica with changed rows follows into the new data without a copy
	30337464955, // a disk would be lost while its replacement is being stored
}

func TestModelOfReplacements(t *testing.T) {
	playChosen(t, chosenReplacements)
	n := uint64(cmp.Or(*histories, needs.Size(100, 200, 5000)))
	for _, kind := range []uint64{withPauses, withTwins, withSets, withVolatile, withPauses + withObedientDuty} {
		if seed, what := play(t, kind+withReplacements+skippedHistories(t), n, ""); what != "" {
			t.Fatalf("%s; to see it: go test ./internal/database/rules -run TestSeed -v -seed %d", what, seed)
		}
	}
}

// restoreAndReplace restores an earlier state of the data on a host, and orders the replacement.
func (m *model) restoreAndReplace(i int) {
	h := &m.hosts[i]
	if !h.isComplete() || h.call != nil || h.Errant > 0 || i == m.unable || m.isNeeded(i) {
		return
	}
	m.losePower(i)
	h.had, h.Log.Len = h.Log.Len, 1+m.r.IntN(h.Log.Len)
	h.Source = nobody
	h.state = running
	m.servers.Start(i)
	h.watermark.IsSetBack = true // the manual has a pause here, and these hosts may not have heard of it
	h.step.Data.Watermark = h.watermark
	m.logf("%d has a backup up to %d", i, h.Log.Len)
	if m.twins {
		m.tryBackup((i+1+m.r.IntN(m.n-1))%m.n, h.Log)
	}
	m.orderReplacement(i)
}

// tryBackup restores a backup on a host, and promotes its server by hand.
func (m *model) tryBackup(i int, backup modelserver.Log) {
	h := &m.hosts[i]
	backup.Add(backup.Timeline()+1, 5000+m.servers.LastID)
	isStored := slices.Contains(m.topology.Lineage.Promotions, promotionOf(backup.History(backup.Len)))
	isChosen := i == m.replacer && h.Log.Timeline() < m.replacedAt // see repeatReplacement
	if !h.isComplete() || h.call != nil || m.isNeeded(i) || isChosen || isStored || m.passesForPromotion(&backup) {
		return
	}
	m.losePower(i)
	h.Log, h.Restored, h.Source = backup, true, nobody
	h.state = running
	m.servers.Start(i)
	h.Applied = h.Log.Len
	m.advance(i, m.poll(i))
	m.logf("%d has the same backup, on timeline %d", i, backup.Timeline())
}

func (m *model) orderReplacement(i int) {
	m.paused = !m.calm
	var order ReplacementOrdered
	for j := range m.n {
		if h := &m.hosts[j]; h.Member && h.state == running && m.linked(i, j) {
			h.paused = m.paused
			if j != i {
				h.inbox = append(h.inbox, YieldOrdered{})
				order.Above = max(order.Above, h.step.Data.History.Timeline)
			}
		}
	}
	m.unseenFrom = min(cmp.Or(m.unseenFrom, math.MaxUint64), order.Above+1)
	m.advance(i, m.poll(i))
	m.advance(i, order)
	if !m.calm && m.chance(2) {
		m.workUndisturbed()
	}
}

// repeatReplacement is an operator whose command has failed after the arbiter has stored it.
func (m *model) repeatReplacement() {
	i := m.replacer
	isPending := func() bool { return m.hosts[i].Log.Timeline() < m.replacedAt && !m.hosts[i].step.IsReplacing() }
	if m.replacedAt != 0 && m.topology.Timeline == uint64(m.replacedAt) && isPending() {
		m.servers.Start(i)
		m.orderReplacement(i)
	}
}

// replacesLate reports whether a replacement by a host is still on its way to the arbiter. That host has
// the only copy of the new data, although no stored group says so yet.
func (m *model) replacesLate(i int) bool {
	t := m.late.topology
	return t.Lineage.Replaced > uint64(m.replacedAt) && m.version == m.late.version && modelserver.HostOf(t.Primary) == i
}

// isBackAtBackup reports whether a host has replaced the data, and its volatile server has then
// started with a save from before that. It no longer has anything to report.
func (m *model) isBackAtBackup(i int) bool {
	return m.volatile && i == m.replacer && m.hosts[i].Log.Timeline() < m.replacedAt
}

// noteReplacement gives up the earlier data when the arbiter stores a replacement.
func (m *model) noteReplacement(t Topology) {
	if t.Lineage.Replaced <= uint64(m.replacedAt) {
		return
	}
	m.replacedAt = uint16(t.Lineage.Replaced)
	m.replacer = modelserver.HostOf(t.Primary)
	m.truth = modelserver.Log{}
	m.removeUnseenTwins(t.Lineage.Promotions[0])
	for j := range m.n {
		h := &m.hosts[j]
		knowsDatabase := h.watermark.SystemID != "" && h.step.Data.Watermark.SystemID != ""
		h.mustKeepAside = j != m.replacer && knowsDatabase
	}
	m.hosts[m.replacer].had = 0
	m.logf("%d replaces the data, with timeline %d", m.replacer, m.replacedAt)
}

// removeUnseenTwins empties the hosts whose restored backup has the number and the position of a
// replacement, if a command could not know of that timeline. That is a limit, see passesForPromotion.
func (m *model) removeUnseenTwins(p Promotion) {
	for j := range m.n {
		h := &m.hosts[j]
		if p.Timeline >= m.unseenFrom && h.Restored && promotionOf(h.Log.History(h.Log.Len)) == p {
			state := h.state
			*h = emptyHost(h.Run + 1)
			h.state, h.step.Data.SystemID = state, "s"
			m.logf("%d has lost its disk", j)
		}
	}
}

// expectReplacedStayAway fails if replaced data become those of a primary, or are not kept aside.
func (m *model) expectReplacedStayAway(i int, effect Effect) {
	h := &m.hosts[i]
	if h.Empty || h.Log.Timeline() >= m.replacedAt {
		h.mustKeepAside = false
		return
	}
	isNew := func(timeline uint64) bool { return timeline >= uint64(m.replacedAt) }
	switch e := effect.(type) {
	case Promote:
		if isNew(e.Timeline) && i != m.replacer {
			m.fail("host %d is promoted with data that were replaced", i)
		}
	case Repair:
		if h.mustKeepAside && isNew(e.Source.Timeline) {
			m.fail("host %d repairs data that it should keep aside", i)
		}
	case Copy:
		if h.mustKeepAside && isNew(e.Source.Timeline) && e.Source.Replaces.Replacement == 0 && !h.step.Recovery.RebuildIsExplicit {
			m.fail("host %d may delete data that it should keep aside", i)
		}
	}
}

func isYield(ev Event) bool {
	_, is := ev.(YieldOrdered)
	return is
}
