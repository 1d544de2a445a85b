package survey

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/why"
)

// databasesTimeout is how long a table waits for what other hosts have.
const databasesTimeout = 500 * time.Millisecond

// Databases returns what all hosts have of databases, by host and alias. Only hosts with an exclusive alias can have one.
func (c *Survey) Databases(ctx context.Context) map[netip.Addr]map[string]*why.Database {
	view := c.View()
	all := map[netip.Addr]map[string]*why.Database{view.Self(): c.LocalDatabases.Describe()}
	var hosts []netip.Addr
	for e := range view.Entries() {
		m, _ := view.Member(e.Owner)
		if e.Candidate().Lease != 0 && m.Status == catalog.Alive && e.Owner != view.Self() && !slices.Contains(hosts, e.Owner) {
			hosts = append(hosts, e.Owner)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, databasesTimeout)
	defer cancel()
	maps.Copy(all, dbduty.DatabasesRequest.AskAll(ctx, c.Peers, hosts, call.Nothing{}))
	return all
}
