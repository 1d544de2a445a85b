package health

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/ports"
)

// This file finds out why the port of a check is closed. It notes which unit has the port while that
// is open, and asks systemd how the unit has ended. Only reports use this, and no failover waits for it.

const (
	// settleTime lets a failover go first, and lets checks that turn together share a look.
	settleTime = 500 * time.Millisecond
	// After a turn, the pause between two looks grows up to longestPause. They never end: a port can
	// get another unit between two checks.
	longestPause = 15 * time.Second
	showTimeout  = 5 * time.Second
)

// WatchEndings keeps ready how the servers of failed checks have ended, until ctx is done.
func (c *Checks) WatchEndings(ctx context.Context, cfg func() *config.Config) error {
	known := owners{}
	for pause := settleTime; ; pause = min(2*pause, longestPause) {
		select {
		case <-ctx.Done():
			return nil
		case <-c.Turned:
			pause = settleTime
		case <-time.After(pause):
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(settleTime):
		}
		checked, refused := c.checkedPorts(cfg())
		if len(checked) > 0 {
			known.update(checked, ports.Servers(), func(added []ports.Server) owners { return c.findUnits(ctx, added) })
		}
		c.endings.Store(new(endingsOf(ctx, refused, known, systemd.Client{}.Show)))
	}
}

// refusal is a time in which a check finds its port closed.
type refusal struct {
	at     netip.AddrPort
	worked time.Time // when the check passed last
}

// refusedCheck is the check of an alias while it finds its port closed.
type refusedCheck struct {
	refusal
	// hasHook reports that a hook runs after the failure, and can stop the unit.
	hasHook bool
}

// checkedPorts returns the ports of the checks that tell where they fail, and those that are closed.
// Units and databases have their own reports.
func (c *Checks) checkedPorts(cfg *config.Config) (checked map[uint16]bool, refused []refusedCheck) {
	checked = map[uint16]bool{}
	for _, d := range cfg.Duties {
		h := c.Get(d.Name)
		if h == nil || d.Units != nil || d.Database != nil {
			continue
		}
		if script := h.cfg.Load().Script; script != nil {
			for _, port := range script.Ports() {
				checked[port] = true
			}
		}
		if at := h.failed.Load().closedPort(); at.IsValid() {
			refused = append(refused, refusedCheck{refusal{at, c.Worked(d.Name)}, d.OnInactivate != nil || d.OnFault != nil})
		}
	}
	return checked, refused
}

func (c *Checks) findUnits(ctx context.Context, servers []ports.Server) owners {
	c.NewServer.Set() // also a process that goes on can leave its port to another one
	units := owners{}
	for s, pid := range ports.Processes(ctx, servers) {
		units[s] = systemd.UnitOf(pid)
		c.Log.Debug("found the unit of a checked port", "address", s.At, "unit", units[s])
	}
	return units
}

// endings has the units that explain refusals: they had the port, and do not run.
type endings map[refusal]systemd.Unit

func endingsOf(ctx context.Context, refused []refusedCheck, known owners, show func(context.Context, ...string) ([]systemd.Unit, error)) endings {
	var owned []refusedCheck
	var names []string
	for _, r := range refused {
		if name := known.unitAt(r.at); name != "" {
			owned, names = append(owned, r), append(names, name)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, showTimeout)
	defer cancel()
	units, _ := show(ctx, names...) // without them, the error of the check stands alone
	all := endings{}
	for i, unit := range units {
		mayBeConsequence := owned[i].hasHook && !unit.HasFailed
		if unit.State != systemd.Running && !mayBeConsequence {
			all[owned[i].refusal] = unit
		}
	}
	return all
}

// endedUnit returns the unit that had the port which the check of an alias finds closed.
func (c *Checks) endedUnit(alias string) (unit systemd.Unit, found bool) {
	if h, all := c.Get(alias), c.endings.Load(); h != nil && all != nil {
		unit, found = (*all)[refusal{h.failed.Load().closedPort(), c.Worked(alias)}]
	}
	return unit, found
}
