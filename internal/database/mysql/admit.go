package mysql

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/database"
)

// This file decides, through accounts, which replicas may follow and which may acknowledge.

// listReplicaAccounts returns the accounts that follow timelines. It omits an account without its
// privilege, which an interrupted call has left.
func (a *accounts) listReplicaAccounts(ctx context.Context, c *session) (names []string, err error) {
	_, rows, err := c.query(ctx,
		"SELECT grantee "+fromPrivileges+"privilege_type = 'REPLICATION SLAVE' AND grantee LIKE ?", "'"+sharedAccount+"-%")
	for _, row := range rows {
		name, _, _ := strings.Cut(row[0], "@")
		names = append(names, strings.Trim(name, "'"))
	}
	return names, err
}

// connectedReplica is a connection of another host that receives our binary log.
type connectedReplica struct {
	connection string
	account    string
	host       netip.Addr
	timeline   uint64
	confirms   bool
	current    bool // it has received the whole binary log
}

// connectedReplicas returns the connections of replicas that use a timeline's account.
func (a *accounts) connectedReplicas(ctx context.Context, c *session) (all []connectedReplica, err error) {
	threads, err := c.threads(ctx, func(t serverThread) bool {
		return t.sendsLog() && strings.HasPrefix(t.user, sharedAccount+"-")
	})
	for _, t := range threads {
		r := connectedReplica{connection: t.id, account: t.user, current: strings.Contains(t.state, "has sent all binlog")}
		var id uint32
		id, r.timeline, r.confirms = parseAccount(r.account)
		for _, h := range a.opts.OtherHosts() {
			if serverID(h) == id {
				r.host = h
			}
		}
		all = append(all, r)
	}
	return all, err
}

// admit lets exactly the other data hosts follow a timeline, and the members of group acknowledge
// its commits. A new member keeps its connection, and reconnects with its new account by itself. Any
// other host whose account changes is disconnected, which its own daemon sees in its next poll.
func (a *accounts) admit(ctx context.Context, c *session, timeline uint64, group []netip.Addr) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	want := a.wantedAccounts(timeline, group)
	have, err := a.listReplicaAccounts(ctx, c)
	if err != nil {
		return err
	}
	plan := planAccounts(have, want)
	if len(plan.drop) > 0 {
		drop := "DROP USER IF EXISTS " + anyHostAccount.times(len(plan.drop))
		if err := c.runUnlogged(ctx, drop.with(plan.drop...)); err != nil {
			return err
		}
	}
	if len(plan.rename) > 0 {
		rename := "RENAME USER " + (anyHostAccount + " TO " + anyHostAccount).times(len(plan.rename)/2)
		if err := c.runUnlogged(ctx, rename.with(plan.rename...)); err != nil {
			return err
		}
	}
	if err := a.create(ctx, c, plan.create); err != nil {
		return err
	}
	for _, h := range group {
		want = append(want, asyncAccount(h, timeline))
	}
	return a.disconnectReplicas(ctx, c, want) // a replica would stay connected without its account
}

// switchTimeout is how long a new member of the sync group may keep its earlier connection.
const switchTimeout = 4 * time.Second

// disconnectLateMembers ends the earlier connections of new members that have not reconnected in
// time, as when their daemons hang.
func (a *accounts) disconnectLateMembers(ctx context.Context, c *session, st database.Status) error {
	since := map[netip.Addr]time.Time{}
	var late []string
	for _, h := range st.Joining {
		since[h] = cmp.Or(a.joiningSince[h], time.Now())
		if time.Since(since[h]) >= switchTimeout {
			late = append(late, asyncAccount(h, st.Timeline))
		}
	}
	a.joiningSince = since
	if len(late) == 0 {
		return nil
	}
	replicas, err := a.connectedReplicas(ctx, c)
	for _, r := range replicas {
		if slices.Contains(late, r.account) {
			c.kill(ctx, r.connection)
		}
	}
	return err
}

// wantedAccounts returns one account for each other data host and each other member of group.
func (a *accounts) wantedAccounts(timeline uint64, group []netip.Addr) (want []string) {
	for _, h := range a.opts.OtherHosts() {
		want = append(want, asyncAccount(h, timeline))
	}
	for _, h := range group { // including a host that has been unreachable for a while
		if h != a.opts.Self {
			want = slices.DeleteFunc(want, func(name string) bool { return name == asyncAccount(h, timeline) })
			want = append(want, syncAccount(h, timeline))
		}
	}
	return want
}

// accountPlan has the account names to change, as values for statements, in the order of execution.
type accountPlan struct {
	drop   []any
	rename []any // pairs of the old and the new name
	create []any
}

// planAccounts returns the changes that turn the accounts have into want. It modifies have.
func planAccounts(have, want []string) (plan accountPlan) {
	for _, name := range want {
		if slices.Contains(have, name) {
			continue
		}
		host, _, _ := parseAccount(name)
		i := slices.IndexFunc(have, func(old string) bool {
			oldHost, _, _ := parseAccount(old)
			return oldHost == host && !slices.Contains(want, old)
		})
		if i < 0 {
			plan.create = append(plan.create, name)
			continue
		}
		// Rename, because the server may refuse to create an account with a password that it has
		// had before. If the new name exists, an interrupted call has left it.
		plan.drop = append(plan.drop, name)
		plan.rename = append(plan.rename, have[i], name)
		have = slices.Delete(have, i, i+1)
	}
	for _, name := range have {
		if !slices.Contains(want, name) {
			plan.drop = append(plan.drop, name)
		}
	}
	return plan
}

// disconnectReplicas kills the connections of all replicas whose account is not in except.
func (a *accounts) disconnectReplicas(ctx context.Context, c *session, except []string) error {
	replicas, err := a.connectedReplicas(ctx, c)
	for _, r := range replicas {
		if !slices.Contains(except, r.account) {
			c.kill(ctx, r.connection)
		}
	}
	return err
}

// create creates replication accounts.
func (a *accounts) create(ctx context.Context, c *session, names []any) error {
	if len(names) == 0 {
		return nil
	}
	var values []any
	for _, name := range names {
		values = append(values, name, a.connector.replicationPassword())
	}
	create := "CREATE USER IF NOT EXISTS " + (anyHostAccount + " IDENTIFIED BY ?").times(len(names)) + neverExpires
	grant := "GRANT REPLICATION SLAVE ON *.* TO " + anyHostAccount.times(len(names))
	if err := c.runUnlogged(ctx, create.with(values...), grant.with(names...)); err != nil {
		return fmt.Errorf("admit the other data hosts: %w", err)
	}
	return nil
}

// admitNewHosts lets data hosts follow a primary that did not know them when it was promoted. They
// may be new, or have lost power together with it.
func (a *accounts) admitNewHosts(ctx context.Context, c *session, timeline uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	have, err := a.listReplicaAccounts(ctx, c)
	if err != nil {
		return err
	}
	var create []any
	for _, h := range a.opts.OtherHosts() {
		if !slices.Contains(have, asyncAccount(h, timeline)) && !slices.Contains(have, syncAccount(h, timeline)) {
			create = append(create, asyncAccount(h, timeline))
		}
	}
	return a.create(ctx, c, create)
}
