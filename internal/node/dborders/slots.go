package dborders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/control"
)

// This file brings logical replication slots to the target of a planned move. A replica gets copies
// of them only when it starts, and restarts by itself only while it has no client.

// slotsTimeout is how long a replica may take to read a new slot of its primary. It does so every 5 s.
const slotsTimeout = 12 * time.Second

// BringSlots restarts a replica that lacks slots, so that no commit waits, and returns when it
// follows again. The result says what was done, or what a dry run would do.
func (c *Restarts) BringSlots(ctx context.Context, o control.Order, host netip.Addr, user string) (string, error) {
	all, m, err := c.awaitSlotsRead(ctx, o.Alias, host)
	if err != nil {
		return "", err
	}
	if len(m.Next.Slots) == 0 {
		return m.Name + " has just restarted by itself", nil
	}
	if cost := all.Cost(m); cost != "" {
		return "", errors.New(cost)
	}
	purpose := "a copy of the slot " + strings.Join(m.Next.Slots, ", ")
	plan := fmt.Sprintf("%s first restarts for %s, which disconnects its readers", m.Name, purpose)
	if all.LeavesSyncGroup(m) {
		plan += ". Meanwhile, commits do not wait for it"
	}
	if o.DryRun {
		return plan, nil
	}
	control.Tell(ctx, control.Step{Alias: o.Alias, Text: plan})
	if _, err := c.awaitRestart(ctx, o, m, user); err != nil {
		return "", err
	}
	return m.Name + " has restarted for " + purpose, nil
}

// awaitSlotsRead returns the members and the replica on a host, when a restart would bring slots to
// that replica, or when it has restarted by itself.
func (c *Restarts) awaitSlotsRead(ctx context.Context, alias string, host netip.Addr) (dbreport.Members, dbreport.Member, error) {
	firstRun := ""
	for deadline := time.Now().Add(slotsTimeout); ; {
		all, obstacle := c.members(ctx, alias)
		if i := slices.IndexFunc(all, func(m dbreport.Member) bool { return m.Host == host }); i >= 0 {
			m := all[i]
			firstRun = cmp.Or(firstRun, m.Run)
			// A replica that is about to confirm commits can spare the target from leaving the sync group.
			waitsForOther := all.HasNewcomer() && time.Now().Before(deadline)
			if obstacle == "" && !waitsForOther && (len(m.Next.Slots) > 0 || m.Run != firstRun) {
				return all, m, nil
			}
		}
		if !time.Now().Before(deadline) {
			return nil, dbreport.Member{}, errors.New(cmp.Or(obstacle,
				"a restart would bring no copy: that needs room in max_replication_slots and, before PostgreSQL 19, wal_level = logical"))
		}
		select {
		case <-time.After(restartPoll):
		case <-ctx.Done():
			return nil, dbreport.Member{}, ctx.Err()
		}
	}
}
