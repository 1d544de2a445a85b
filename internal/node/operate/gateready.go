package operate

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// This file waits until this host is ready, for mrkmctl ready and undrain.

// drainSearch is how many entries of the journal are searched for the latest drain.
const drainSearch = 1000

// awaitOwnReadiness is the order Ready. With an alias, it waits only for that service.
func (c *Commands) awaitOwnReadiness(ctx context.Context, o control.Order) ([]control.Step, error) {
	if _, err := c.ownAliases(o.Alias); err != nil {
		return nil, err
	}
	drainedAt := c.drainedAt()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	lacks := c.awaitGate(ctx, o.Limit(), func(a doctor.Assessment) (steps []control.Step) {
		mayEnd := false
		for _, l := range a.Lacks(c.self(drainedAt)) {
			if o.Alias == "" || l.Service == o.Alias {
				steps = append(steps, control.Step{Alias: l.Service, Text: l.Text, Failed: true})
				mayEnd = mayEnd || !l.NeedsOperator
			}
		}
		if len(steps) > 0 && !mayEnd {
			giveUp()
		}
		return steps
	}, tellWaiting(ctx))
	for i := range lacks {
		lacks[i].Text = "NOT READY: " + lacks[i].Text
	}
	if len(lacks) > 0 {
		return lacks, nil
	}
	return []control.Step{{Alias: o.Alias, Text: "this host is ready"}}, nil
}

// tellEvery is the least time between two reports of progress. Some reasons have a number that changes all the time.
const tellEvery = 2 * time.Second

// tellWaiting returns a function that tells the caller of an order what is new among the things that it waits for.
func tellWaiting(ctx context.Context) func([]control.Step) {
	var told []control.Step
	var toldAt time.Time
	return func(open []control.Step) {
		if time.Since(toldAt) < tellEvery {
			return
		}
		for _, s := range open {
			if !slices.Contains(told, s) {
				control.Tell(ctx, control.Step{Alias: s.Alias, Text: "waiting: " + s.Text})
				toldAt = time.Now()
			}
		}
		told = open
	}
}

// self returns what the other hosts cannot know of the readiness of this one.
func (c *Commands) self(drainedAt time.Time) doctor.Self {
	cfg := c.Config()
	self := doctor.Self{Unproven: map[string]string{}, DrainedAt: drainedAt, Reloading: c.Reloads.Load() > 0}
	for _, h := range cfg.Checked() {
		// The health outlasts a reload and a restart. The latest result does not.
		switch last := c.Health.Last(h.Name); {
		case last.Result == "":
			self.Unproven[h.Name] = "its check has no result yet"
		case last.Primary, last.Replica:
			self.InOtherRole = append(self.InOtherRole, h.Name)
		case last.Result == "bad" && c.isCountedHealthy(h.Name, h.Rule):
			self.Unproven[h.Name] = "its check fails: " + cmp.Or(last.Error, "no reason is known")
		}
	}
	for _, d := range cfg.Duties {
		if me, _ := c.service(d.Name).Candidate(c.View().Self()); d.Database != nil && d.Database.Read != "" && me.HasDuty() {
			self.InOtherRole = append(self.InOtherRole, d.Database.Read)
		}
	}
	return self
}

// isCountedHealthy reports whether a failure of a check would be a fault that the table does not show yet.
func (c *Commands) isCountedHealthy(name string, rule failover.HealthRule) bool {
	return !rule.Follows && c.Health.IsHealthy(name)
}

// drainedAt returns when the latest drain of this host began, or zero.
func (c *Commands) drainedAt() (at time.Time) {
	for _, e := range c.Journal.Recent(drainSearch) {
		isOwnDrain := e.Event == journal.Commanded && e.Reason == string(cause.DrainOrder)
		if isOwnDrain && e.Time.After(at) {
			at = e.Time
		}
	}
	return at
}

// maxAddresses bounds [doctor.Facts.Addresses].
const maxAddresses = 32

// interfaceAddresses returns [doctor.Facts.Addresses], without virtual IPs. After an error, the published addresses remain.
func (c *Commands) interfaceAddresses() (all []netip.Addr) {
	if c.Simulated {
		return nil
	}
	found, _ := net.InterfaceAddrs()
	for _, f := range found {
		p, _ := netip.ParsePrefix(f.String())
		if len(all) < maxAddresses && p.Addr().IsGlobalUnicast() && c.Config().AliasOfVIP(p.Addr()) == "" {
			all = append(all, p.Addr())
		}
	}
	return all
}
