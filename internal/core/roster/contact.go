package roster

import (
	"net/netip"

	"murakumo/internal/core/catalog"
)

// This file has the one rule by which reports call a host silent. Failovers have their own: see
// package failover.

// Contact is what heartbeats and questions show better than the table. The zero value is nothing.
type Contact uint8

// The contacts.
const (
	Deaf   Contact = iota + 1 // the host is heard, but packets to it do not arrive
	Silent                    // the table calls it alive, but it does not respond
)

// Contacts has those of the hosts about which the table is wrong.
type Contacts map[netip.Addr]Contact

// Signs is what the host that looks knows of another host, beside the table.
type Signs struct {
	// IsDeaf reports that some host gets its heartbeats, and that packets to it do not arrive.
	IsDeaf     bool
	Heartbeats Heartbeats
	Replies    Replies
}

// Heartbeats is whether those of a host come. The zero value: no host is known to expect them.
type Heartbeats uint8

// The states of heartbeats.
const (
	Arriving Heartbeats = iota + 1
	Overdue
)

// Replies is how the requests to a host have ended. The zero value: it has missed none.
type Replies uint8

// The states of replies.
const (
	MissedLatest Replies = iota + 1 // that request may only have got lost
	KeepsMissing                    // it has missed more than lost packets explain
	NotRequested                    // the report sends no requests, so heartbeats decide alone
)

// Contact returns what the signs show better than the status in the table.
//
// One sign against a host is too little if another one speaks for it. A host that replies is not
// silent, because a firewall can drop only its heartbeats. A host whose heartbeats arrive is not silent
// either: its replies may be slow, but no host replaces it.
func (s Signs) Contact(status catalog.Status) Contact {
	switch {
	case s.IsDeaf && status == catalog.Dead:
		return Deaf
	case s.IsDeaf, status != catalog.Alive:
		return 0
	case s.Heartbeats == Overdue && s.Replies != 0:
		return Silent
	case s.Heartbeats != Arriving && s.Replies == KeepsMissing:
		return Silent
	}
	return 0
}
