package modelserver

import (
	"errors"
	"slices"
	"strconv"

	"murakumo/internal/database"
)

// This file is about replicas: they stream, halt, fetch and follow.

// maxBatch is how many entries one call of Stream moves at most.
const maxBatch = 3

// Stream lets a replica apply some entries, receive a few more, and send its acknowledgement.
func (c *Cluster) Stream(host int) {
	s := c.Servers[host]
	if s.Primary || !s.canSend() {
		return
	}
	if !s.AppliesLate {
		c.apply(s)
	}
	if s.Source == Nobody {
		return
	}
	source := c.Servers[s.Source]
	// The data of an image lack the account with which replicas log in.
	if !source.canSend() || !c.World.Linked(host, int(s.Source)) || source.NeverJoined {
		return
	}
	if !source.hasLogFor(s) {
		return
	}
	c.receive(host, source)
	if s.Log.Len >= s.catchUpTo {
		s.UnprovenAcks = false
	}
	if c.acknowledges(s, source) && !s.UnprovenAcks {
		source.sent[host] = s.Log.Len
	}
}

// apply lets a replica apply a part of what it has received.
func (c *Cluster) apply(s *Server) { s.Applied += c.World.IntN(s.Log.Len - s.Applied + 1) }

// receive moves one batch of entries to a replica.
func (c *Cluster) receive(host int, source *Server) {
	s := c.Servers[host]
	for range 1 + c.World.IntN(maxBatch) {
		if !s.Log.hasNext(&source.Log) {
			return
		}
		if source.Restored && s.Log.Len == source.Log.Len-1 { // the restored timeline begins
			if !c.World.MayFollowRestore(host) {
				return
			}
			s.Restored = s.SourceTimeline != source.Log.Timeline() // its history shows that
		}
		entry := source.Log.Entries[s.Log.Len]
		if s.Filtered {
			entry.ID = 0
		}
		s.Log.append(entry)
	}
}

// acknowledges reports whether the acknowledgements of a replica count on its source. Measured: a
// replica with another history acknowledges what it does not have.
func (c *Cluster) acknowledges(replica, source *Server) bool {
	return replica.SourceTimeline == source.Log.Timeline() || c.Flaw == AcksAnyTimeline
}

// HaltReplication makes a running replica follow nobody, also after a restart (rule 2). It ends when the
// replica has applied everything.
func (c *Cluster) HaltReplication(host int) error {
	s := c.Servers[host]
	s.sourceBeforeHalt = s.Source
	s.Source = Nobody
	s.AppliesLate = false
	c.apply(s)
	if s.Applied < s.Log.Len {
		return ErrPending
	}
	s.HaltedRun = s.Run
	s.hasUnsyncedLog = false
	return nil
}

// Fetch gives a halted server what another replica has reported. own is the report of its halt.
func (c *Cluster) Fetch(host int, own database.PositionReport, from database.Source) error {
	if err := c.resume(host, own); err != nil {
		return err
	}
	s, source := c.Servers[host], c.Servers[HostOf(from.Host)]
	isConnected := s.Up && source.canSend() && c.World.Linked(host, HostOf(from.Host))
	for !c.hasReached(host, from.History) {
		if !isConnected || !source.hasLogFor(s) || !s.Log.hasNext(&source.Log) {
			return ErrFailed
		}
		s.Log.append(source.Log.Entries[s.Log.Len])
	}
	s.Applied = s.Log.Len
	return nil
}

// hasReached reports whether a server has everything of a history, as far as a driver can know.
func (c *Cluster) hasReached(host int, goal database.History) bool {
	s := c.Servers[host]
	if c.Product.GTIDs {
		return c.History(host, s.Log.Len).Contains(goal)
	}
	return s.Log.Len >= int(goal.Offset)
}

// Follow makes a halted server follow a primary. own is the report of its halt.
func (c *Cluster) Follow(host int, own database.PositionReport, from database.Source) error {
	s, primary := c.Servers[host], c.Servers[HostOf(from.Host)]
	if !s.Up {
		return ErrFailed
	}
	if err := c.resume(host, own); err != nil {
		return err
	}
	if c.Product.GTIDs && s.hasMoreThan(primary) {
		return ErrFailed
	}
	if !primary.hasLogFor(s) && c.World.Linked(host, HostOf(from.Host)) {
		return errors.Join(database.ErrLogGone, database.ErrNeedsCopy)
	}
	if int(s.Source) != HostOf(from.Host) || uint64(s.SourceTimeline) != from.Timeline {
		primary.sent[host] = 0
		primary.acked[host] = 0
	}
	s.Source = int8(HostOf(from.Host))
	s.SourceTimeline = uint16(from.Timeline)
	s.hasUnsyncedLog = c.Product.UnsyncedAcks
	s.catchUpTo = int(from.Offset)
	return nil
}

// hasMoreThan reports whether a server has transactions that another server lacks.
func (s *Server) hasMoreThan(other *Server) bool {
	n := s.Log.Len
	return s.Errant > 0 || n > other.Log.Len || !slices.Equal(s.Log.Entries[:n], other.Log.Entries[:n])
}

// resume prepares a halted server to receive again. A server deletes what it has not applied then,
// so resume fails unless the server still has what its host reported (rule 21).
func (c *Cluster) resume(host int, own database.PositionReport) error {
	s := c.Servers[host]
	if c.Flaw == CutsLog {
		if s.Applied < s.Log.Len { // measured: such a server never accepts connections again
			s.Log.Len = s.Applied
			s.ruined = true
			c.Kill(host)
		}
		return nil
	}
	isAsReported := own.RunID == strconv.Itoa(s.Run) && int(own.Offset) == s.Log.Len+s.Errant
	if !isAsReported || s.Applied != s.Log.Len {
		return ErrFailed
	}
	return nil
}
