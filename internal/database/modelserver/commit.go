package modelserver

import (
	"slices"
	"time"

	"murakumo/internal/database"
)

// This file is about the primary: its promotion, its transactions, and their confirmation.

// maxGroupDelay is how long the processes of a server can go on with the sync group that they knew.
const maxGroupDelay = 1500 * time.Millisecond

// Promote makes a halted server accept writes on a timeline. Its commits wait for the group.
func (c *Cluster) Promote(host int, timeline uint64, g database.SyncGroup) error {
	s := c.Servers[host]
	isFull := s.Log.Len+s.Errant >= MaxLog-2
	hasGoneBack := c.Product.Volatile && s.Run != s.HaltedRun
	if !s.Up || isFull || hasGoneBack {
		return ErrFailed
	}
	for ; s.Errant > 0; s.Errant-- { // they are a part of the database now
		c.Write(host)
	}
	s.ChangedRows = false
	s.holdsWrites = s.wasDeadlocked
	s.wasDeadlocked = false
	s.Primary = true
	s.UnprovenAcks = false
	s.Source = Nobody
	s.Applied = s.Log.Len
	s.Commits = Commits{Group: g, NextGroup: g, Confirmed: s.Log.Len} // no client waits for older entries
	c.writeOn(host, uint16(timeline))
	return nil
}

// Write adds a transaction to the log of a primary, which must have room. [Cluster.Confirm]
// confirms it.
func (c *Cluster) Write(host int) { c.writeOn(host, c.Servers[host].Log.Timeline()) }

func (c *Cluster) writeOn(host int, timeline uint16) {
	c.LastID++
	c.Servers[host].Log.append(Entry{Timeline: timeline, ID: c.LastID, Writer: c.WriterOf(host)})
}

// CommitResult returns nil if a primary has confirmed its log up to an offset.
func (c *Cluster) CommitResult(host, offset int) error {
	switch s := c.Servers[host]; {
	case !s.Primary:
		return ErrFailed
	case s.Confirmed < offset:
		return ErrPending
	}
	return nil
}

// SetSyncGroup changes whom commits wait for. No earlier call can take effect afterwards.
func (c *Cluster) SetSyncGroup(host int, g database.SyncGroup) error {
	s := c.Servers[host]
	if !s.Up {
		return ErrFailed
	}
	s.DelayedGroups = nil
	c.changeGroup(s, g)
	return nil
}

// ApplyDelayedGroup lets the oldest failed change of the sync group take effect, if there is one.
func (c *Cluster) ApplyDelayedGroup(host int) {
	if s := c.Servers[host]; s.IsWritable() && len(s.DelayedGroups) > 0 {
		c.changeGroup(s, s.DelayedGroups[0])
		s.DelayedGroups = s.DelayedGroups[1:]
	}
}

// changeGroup makes the processes of a server wait for another group, after a delay.
func (c *Cluster) changeGroup(s *Server, g database.SyncGroup) {
	now := c.World.Now()
	s.updateGroup(now)
	s.NextGroup = g
	s.nextGroupAt = now.Add(time.Duration(c.World.IntN(int(maxGroupDelay))))
}

// updateGroup lets the next group take effect if its time has come.
func (c *Commits) updateGroup(now time.Time) {
	if !now.Before(c.nextGroupAt) {
		c.Group = c.NextGroup
	}
}

// DeliverAck delivers the newest acknowledgement of a replica, perhaps after its connection ended.
func (c *Cluster) DeliverAck(primary, replica int) {
	p := c.Servers[primary]
	if p.IsWritable() && c.World.Linked(primary, replica) && p.sent[replica] > 0 {
		p.acked[replica] = p.sent[replica]
		c.Confirm(primary)
	}
}

// Confirm confirms the commits of a primary that enough replicas have acknowledged.
func (c *Cluster) Confirm(host int) {
	p := c.Servers[host]
	if !p.IsWritable() || p.Hung {
		return
	}
	p.updateGroup(c.World.Now())
	offset := p.Log.Len
	if p.Group.Acks > 0 {
		var acked [MaxHosts]int
		for _, member := range p.Group.Hosts {
			if replica := HostOf(member); replica != host {
				acked[replica] = p.acked[replica]
			}
		}
		slices.Sort(acked[:])
		offset = min(offset, acked[MaxHosts-p.Group.Acks])
	}
	if offset > p.Confirmed {
		c.confirmUpTo(host, offset)
	}
}

func (c *Cluster) confirmUpTo(host, offset int) {
	c.Servers[host].Confirmed = offset
	c.World.Confirmed(host)
}
