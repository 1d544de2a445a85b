package rules

import (
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// This file has what differs between the products. Without it, the servers of the model are PostgreSQL.

// These are added to the seeds of histories, which also have all that withWatermarks has, pauses, and disks that are missing for a while.
const (
	withPauses   = 5 << 32
	withSets     = 6 << 32 // MySQL: a server names each transaction, and its offset is their number. A copy waits for commits
	withVolatile = 7 << 32 // Redis: a server starts with its last save
)

// withRestarts is added to any seed: an operator restarts servers, without a look at what they do.
const withRestarts = 1 << 31

// withLag is added to any seed: replicas lag now and then, so they leave the group and return.
const withLag = 1 << 30

// withUnsyncedAcks is added to any seed: replicas lose what they have not applied with their power.
// All disks return: the promise does not cover a lost disk together with a power failure.
const withUnsyncedAcks = 1 << 26

// withFloors is added to seeds from withWatermarks on: primaries store floors, and hosts are set back
// as a whole.
const withFloors = 1 << 24

// withLateApply is added to withFloors: primaries report their own commits, replicas apply late, and
// lose what they have not applied without noticing it.
const withLateApply = 1 << 23

// skippedHistories returns where a test begins in each kind of history. It stays below the lowest
// bit that chooses a kind. Otherwise a random seed would add that kind to all histories of a run.
func skippedHistories(t *testing.T) uint64 { return (needs.Seed(t) - 1) % (withWeakerFiles / 2) }

// products is what the seed has chosen.
type products struct{ pauses, sets, volatile, restarts, lagging, hanging, obedient bool }

func productsOf(seed uint64) products {
	return products{seed >= withPauses, seed>>32 == withSets>>32, seed>>32 == withVolatile>>32, seed&withRestarts != 0, seed&withLag != 0, seed&withHangs != 0, seed&withObedientDuty != 0}
}

// writeOnReplica is what an administrator does by mistake.
func (m *model) writeOnReplica(i int) {
	h := &m.hosts[i]
	if h.Up && !h.Primary && h.isComplete() && h.Source != nobody && h.Errant == 0 && h.Log.Len > 0 && h.Log.Entries[h.Log.Len-1].Writer != m.servers.WriterOf(i) && h.Log.Timeline() == h.SourceTimeline {
		h.Errant = 1 + m.r.IntN(8)
		m.logf("%d has %d transactions of its own", i, h.Errant)
		if h.Errant > 4 && h.state == running && h.call == nil && !h.step.Data.ReplicationHalted && h.lease == 0 && !m.isNeeded(i) {
			m.changeRows(i)
		}
	}
}

// changeRows makes the transactions of a replica's own change rows. Its daemon sees that, and stores
// its watermark: the moment until then is a limit of the promise.
func (m *model) changeRows(i int) {
	h := &m.hosts[i]
	h.ChangedRows = true
	m.logf("%d has changed rows", i)
	m.advance(i, m.poll(i))
	h.watermark = h.step.Data.Watermark
	m.countConfirmers()
}

// expectNoReaders fails if clients are sent to rows that somebody has changed on a replica.
func (m *model) expectNoReaders(i int) {
	if h := &m.hosts[i]; h.ChangedRows && h.step.ReadHealth(m.now, time.Hour) == nil {
		m.fail("host %d serves reads with changed rows", i)
	}
}

// confirmedOn returns how many of the confirmed transactions a host has.
func (m *model) confirmedOn(i int) (n int) {
	for w := &m.hosts[i].Log; n < min(w.Len, m.truth.Len) && w.Entries[n] == m.truth.Entries[n]; {
		n++
	}
	return n
}

// lose gives up the confirmed transactions that a host lacks. People have been told of that. Unless they asked for it, no server may have more.
func (m *model) lose(i int, asked bool) {
	have := m.confirmedOn(i)
	for j, o := range m.hosts[:m.n] {
		if !asked && o.Up && o.step.Data.Assessment.Usable && o.isComplete() && m.confirmedOn(j) > have && m.hosts[i].Run == m.hosts[i].HaltedRun {
			m.fail("host %d gives up confirmed transactions that host %d has", i, j)
		}
	}
	m.truth.Len = have
	m.logf("%d gives up all after %d", i, have)
}

// pause begins or ends one. Each host hears of that at any later time.
func (m *model) pause() { m.paused = !m.paused }

// expectHandsOff fails if a host changes its server during a pause.
func (m *model) expectHandsOff(i int, effects []Effect) {
	for _, e := range effects {
		switch e.(type) {
		case HaltAndReport, SendPosition, SendProgress, AnnouncePrimary, Outcome, RetryDuty, Forgive, Retake, EndPause, ReadTopology, WriteTopology, StoreFloor, QueryServer, QueryLogEnd, QueryReplica:
		default:
			m.fail("host %d orders %T during a pause", i, e)
		}
	}
}
