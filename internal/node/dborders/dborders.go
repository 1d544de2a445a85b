// Package dborders carries out what operators order about the data and the servers of a database.
// [Databases] adopts, rebuilds and promotes, [Replacements] replaces the data of all hosts, and
// [Restarts] restarts the servers. They pause and move a database through package orders.
package dborders

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/report/why"
)

// Survey is what these orders need to know of the cluster; see package survey.
type Survey interface {
	// Databases returns what all hosts have of databases, by host and alias.
	Databases(ctx context.Context) map[netip.Addr]map[string]*why.Database
}

// Local is what these orders need to know of this host; see package survey.
type Local interface {
	// VoterList returns the hosts that vote now.
	VoterList() []netip.Addr
	// Responds reports whether a host responds in time, to this host or to others.
	Responds(ctx context.Context, host netip.Addr, within time.Duration) bool
}
