package mysql

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
)

// This file finds two servers with one server_id. The option file gives each host its own, but SET
// GLOBAL can change it, and a server that was adopted keeps its operator's until it restarts.

// sharedServerID returns a fault if the running server has the server_id of another host. The daemon
// does not set it back: a replica would no longer show what it has skipped, see skippedAsOwn.
func (f *optionFile) sharedServerID(vars variables) problem.Faults {
	id, own := vars.values["server_id"], serverID(f.opts.Self)
	if number(id) == uint64(own) || !f.identity.isAdopted() {
		return nil
	}
	hosts := f.opts.OtherHosts()
	i := slices.IndexFunc(hosts, func(h netip.Addr) bool { return uint64(serverID(h)) == number(id) })
	if i < 0 {
		return nil
	}
	return f.install.wrongSetting(fault.Setting{
		Name:   "server_id",
		Value:  id,
		Wanted: fmt.Sprint(own),
		Effect: fmt.Sprintf("replication takes it for %v, which has the same", hosts[i]),
		Apply:  fmt.Sprint("run SET GLOBAL server_id = ", own),
	})
}

// skippedAsOwn returns the server_id of a MariaDB replica that has skipped transactions of its source
// because they carry this ID, or "". It acknowledges them all the same. The evidence lasts only
// until the next transaction with another ID.
func (c *session) skippedAsOwn(ctx context.Context) (string, error) {
	if !c.maria {
		return "", nil
	}
	row, err := c.row(ctx, "SELECT @@global.server_id, @@global.gtid_slave_pos")
	if err != nil {
		return "", err
	}
	passed, err := parseGTIDs(row[1])
	passed = slices.DeleteFunc(passed, func(g gtid) bool { return g.server != number(row[0]) })
	if err != nil || len(passed) == 0 {
		return "", err
	}
	logged, err := c.binlogState(ctx) // second, because a transaction is logged before it counts as passed
	if err != nil || !slices.ContainsFunc(passed, func(g gtid) bool { return !covers(logged, g) }) {
		return "", err
	}
	if r, err := c.replicaStatus(ctx); err != nil || r == nil { // without a source, the position can be a leftover
		return "", err
	}
	return row[0], nil
}
