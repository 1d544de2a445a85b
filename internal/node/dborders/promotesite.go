package dborders

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
)

// This file has what promote does for a database with sites: disaster-recovery.

// PromoteWithout is like Promote, and also gives up all hosts of some sites.
func (c *Databases) PromoteWithout(ctx context.Context, alias string, loss control.Loss) ([]control.Step, error) {
	alias = c.Names.Bare(alias)
	if c.LocalDatabases.Get(alias) != nil && !c.recoversFromDisaster(alias) {
		return nil, control.Errorf(control.Conflict, "%s lacks sites: disaster-recovery, so no site can be given up. mrkmctl promote %[1]s names the lost hosts", alias)
	}
	return c.promote(ctx, alias, loss)
}

func (c *Databases) recoversFromDisaster(alias string) bool {
	d := c.Config().Duty(alias)
	return d != nil && d.Database != nil && (d.Database.Sites == catalog.DisasterRecovery || c.Sites.Recovers(alias))
}

// hostsOfLoss returns all hosts that an operator gives up, or why one of them is not lost. silent may be in no table.
func (c *Databases) hostsOfLoss(ctx context.Context, loss control.Loss, silent []netip.Addr) ([]netip.Addr, error) {
	layout := c.Sites.SiteLayout()
	known := slices.Concat(silent, layout.DataHosts, layout.Voters, layout.Seated, slices.Collect(maps.Keys(c.Gossip.Hosts())))
	for m := range c.View().Members() {
		if m.Status != catalog.Removed {
			known = append(known, m.Owner)
		}
	}
	if unknown := roster.Except(loss.Hosts, known); len(unknown) > 0 {
		return nil, control.Errorf(control.Conflict, "%v is no host of this cluster", unknown[0])
	}
	lost := slices.Clone(loss.Hosts)
	for _, site := range loss.Sites {
		hosts := slices.DeleteFunc(slices.Clone(known), func(h netip.Addr) bool { return layout.SiteOf(h) != site })
		switch {
		case site == c.Config().Site:
			return nil, control.Errorf(control.Conflict, "this host is in %s. Name the site that is lost, and run the command in the other one", site)
		case site == "" || len(hosts) == 0:
			return nil, control.Errorf(control.NotFound, "no host is in a site %q: mrkmctl status shows the sites", site)
		}
		lost = append(lost, hosts...)
	}
	lost = ascending(lost)
	if alive := c.responding(ctx, lost); len(alive) > 0 {
		return nil, control.Errorf(control.Conflict, "nothing was changed: %s answers, so it is not lost. Without a list, mrkmctl promote names the hosts that are", c.Names.Labels(alive))
	}
	return lost, nil
}

func ascending(hosts []netip.Addr) []netip.Addr {
	return slices.Compact(slices.SortedFunc(slices.Values(hosts), netip.Addr.Compare))
}

// responding returns the hosts of a list that respond to this one or to others.
func (c *Databases) responding(ctx context.Context, hosts []netip.Addr) (alive []netip.Addr) {
	var mu sync.Mutex // guards alive
	var asking sync.WaitGroup
	for _, h := range hosts {
		asking.Go(func() {
			if c.Local.Responds(ctx, h, exclusive.Patience) {
				mu.Lock()
				defer mu.Unlock()
				alive = append(alive, h)
			}
		})
	}
	asking.Wait()
	return ascending(alive)
}

// newestOfLoss returns the latest time that the newest transaction of this host can have, zero if that is unknown.
// A server that does not tell it needs some seconds to notice that it receives nothing.
func newestOfLoss(s rules.State) time.Time {
	if newest := s.LastCommitAt(); !newest.IsZero() || !s.Server.Streaming {
		return newest
	}
	return s.Polls.PolledAt
}

// ageText says how old the data of this host are.
func ageText(newest time.Time) string {
	if newest.IsZero() {
		return "Nobody knows how old the data of this host are."
	}
	return fmt.Sprintf("The newest transaction of this host is from %s at the latest, at least %v ago. Later ones are lost.",
		newest.Local().Format(time.DateTime), time.Since(newest).Round(time.Second))
}

// lossPlan returns what an operator reads before hosts are given up.
func (c *Databases) lossPlan(alias string, lost []netip.Addr, newest time.Time) []control.Step {
	return []control.Step{
		{Alias: alias, Text: ageText(newest)},
		{Alias: alias, Text: fmt.Sprintf("%s becomes the primary without %s.", c.Names.Label(c.View().Self()), c.Names.Labels(lost))},
		{Alias: alias, Text: "If they are only cut off and still run, there are TWO PRIMARIES, and two holders of each exclusive service. " +
			"Nobody can see that from here. What they accept meanwhile is set aside later."},
	}
}
