package survey

import (
	"net/netip"
	"time"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/roster"
)

// This file collects the signs by which [roster.Signs.Contact] calls a host silent or deaf.

// contacts returns what this host and others know better than the table.
func (c *Survey) contacts(others map[netip.Addr]hostFacts) roster.Contacts {
	view, told := c.View(), hearsayOf(others)
	contacts := roster.Contacts{}
	for m := range view.Members() {
		signs := roster.Signs{
			IsDeaf:     c.Gossip.Presence(m.Owner) == gossip.Deaf || told.isDeaf[m.Owner],
			Heartbeats: c.heartbeatsOf(m.Owner, told),
			Replies:    repliesOf(others[m.Owner]),
		}
		if m.Owner != view.Self() {
			contacts[m.Owner] = signs.Contact(m.Status)
		}
	}
	return contacts
}

// hearsay is what the hosts that have just replied know of the heartbeats of other hosts.
type hearsay struct {
	isDeaf, isOverdue map[netip.Addr]bool
}

func hearsayOf(others map[netip.Addr]hostFacts) hearsay {
	told := hearsay{isDeaf: map[netip.Addr]bool{}, isOverdue: map[netip.Addr]bool{}}
	for _, other := range others {
		if other.Missed > 0 {
			continue
		}
		for _, host := range other.Value.DeafHosts() {
			told.isDeaf[host] = true
		}
		for host, hears := range other.Value.Hearing {
			if !hears {
				told.isOverdue[host] = true
			}
		}
	}
	return told
}

// heartbeatsOf returns whether those of a host come. Hearsay counts only if this host expects none.
func (c *Survey) heartbeatsOf(host netip.Addr, told hearsay) roster.Heartbeats {
	switch life := c.Gossip.Life(host); {
	case life.Far && told.isOverdue[host]:
		return roster.Overdue
	case !life.IsWatched():
		return 0
	case c.Gossip.Presence(host) == gossip.Missed:
		return roster.Overdue
	case time.Since(life.Last) > unheardAfter: // takeover-after can be longer
		return roster.Overdue
	}
	return roster.Arriving
}

func repliesOf(known hostFacts) roster.Replies {
	switch {
	case known.KeepsMissing():
		return roster.KeepsMissing
	case known.Missed > 0:
		return roster.MissedLatest
	}
	return 0
}

// contacts is [Survey.contacts] for a look, which asks no host.
func (c *Local) contacts() roster.Contacts {
	contacts := roster.Contacts{}
	signs := roster.Signs{Heartbeats: roster.Overdue, Replies: roster.NotRequested}
	for _, host := range c.Gossip.Overdue(silentAfterBeats) {
		contacts[host] = signs.Contact(roster.HostOf(c.View(), host, nil).Status)
	}
	return contacts
}
