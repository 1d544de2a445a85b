package database

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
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

// products is what the seed has chosen.
type products struct{ pauses, sets, volatile, restarts, lagging bool }

func productsOf(seed uint64) products {
	return products{seed >= withPauses, seed>>32 == withSets>>32, seed>>32 == withVolatile>>32, seed&withRestarts != 0, seed&withLag != 0}
}

// add writes a transaction on a server. Each server counts its own ones.
func (m *model) add(i int, timeline uint16) {
	h := &m.hosts[i]
	m.ids++
	h.wal.add(timeline, m.ids)
	h.wal.e[h.wal.n-1].by = uint8(i + 1)
}

// history returns what a server says about its log up to an offset.
func (m *model) history(i, place int) History {
	h := &m.hosts[i]
	own := h.wal.history(place)
	if !m.sets || place == 0 {
		return own
	}
	var counts [maxHosts + 1]int
	for _, e := range h.wal.e[:place] {
		counts[e.by]++
	}
	counts[i+1] += h.errant
	var set []string
	for by, n := range counts {
		if n > 0 {
			set = append(set, fmt.Sprintf("s%d:1-%d", by, n))
		}
	}
	own.GTIDSet, own.Offset = strings.Join(set, ","), own.Offset+uint64(h.errant)
	if int(h.wal.e[place-1].by) != i+1 {
		own.OwnServerID = fmt.Sprint("s", i+1)
	}
	return own
}

// writeOnReplica is what an administrator does by mistake.
func (m *model) writeOnReplica(i int) {
	h := &m.hosts[i]
	if h.up && !h.primary && h.isComplete() && h.source != nobody && h.errant == 0 && h.wal.n > 0 && int(h.wal.e[h.wal.n-1].by) != i+1 && h.wal.timeline() == h.named {
		h.errant = 1 + m.r.IntN(8)
		m.logf("%d has %d transactions of its own", i, h.errant)
	}
}

// lacksOwn reports whether a server with sets refuses to follow another one, which lacks some of its transactions.
func (m *model) lacksOwn(i int, from *simHost) bool {
	h := &m.hosts[i]
	return m.sets && (h.errant > 0 || h.wal.n > from.wal.n || !slices.Equal(h.wal.e[:h.wal.n], from.wal.e[:h.wal.n]))
}

// blocksCopies reports whether a primary with sets has commits that wait.
func (m *model) blocksCopies(i int) bool {
	p := &m.hosts[i]
	return m.sets && p.up && p.primary && !p.holds && p.confirmed < p.wal.n && p.next.Acks > 0
}

// isDeadlocked reports whether a host tries to copy it meanwhile, and too few replicas follow.
func (m *model) isDeadlocked(i int, replicas []netip.Addr) bool {
	g := m.hosts[i].next
	confirming := slices.DeleteFunc(slices.Clone(replicas), func(h netip.Addr) bool { return !g.Has(h) })
	return m.blocksCopies(i) && len(confirming) < g.Acks && slices.ContainsFunc(m.hosts[:m.n], func(h simHost) bool {
		repair, repairs := h.call.(Repair)
		whole, copies := h.call.(Copy)
		return repairs && repair.Source.Host == addrOf(i) || copies && whole.Source.Host == addrOf(i)
	})
}

// load lets a volatile server begin with its last save.
func (m *model) load(i int) {
	if h := &m.hosts[i]; m.volatile && h.wal.n > 1 {
		h.wal.n, h.source = h.wal.n-m.r.IntN(min(h.wal.n, 10)), nobody
		m.logf("%d starts with %d", i, h.wal.n)
	}
}

// confirmedOn returns how many of the confirmed transactions a host has.
func (m *model) confirmedOn(i int) (n int) {
	for w := &m.hosts[i].wal; n < min(w.n, m.truth.n) && w.e[n] == m.truth.e[n]; {
		n++
	}
	return n
}

// lose gives up the confirmed transactions that a host lacks. People have been told of that. Unless they asked for it, no server may have more.
func (m *model) lose(i int, asked bool) {
	have := m.confirmedOn(i)
	for j, o := range m.hosts[:m.n] {
		if !asked && o.up && o.step.Data.Assessment.Usable && o.isComplete() && m.confirmedOn(j) > have && m.hosts[i].run == m.hosts[i].haltedRun {
			m.fail("host %d gives up confirmed transactions that host %d has", i, j)
		}
	}
	m.truth.n = have
	m.logf("%d gives up all after %d", i, have)
}

// pause begins or ends one. Each host hears of that at any later time.
func (m *model) pause() { m.paused = !m.paused }

// expectHandsOff fails if a host changes its server during a pause.
func (m *model) expectHandsOff(i int, effects []Effect) {
	for _, e := range effects {
		switch e.(type) {
		case RequestPosition, SendPosition, SendProgress, AnnouncePrimary, Outcome, ReadTopology, WriteTopology, QueryServer:
		default:
			m.fail("host %d orders %T during a pause", i, e)
		}
	}
}
