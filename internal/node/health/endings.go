package health

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/ports"
)

// This file finds out why the port of a check is closed. It notes which unit has the port while the
// check passes, and asks systemd how that unit has ended. Only reports use this, and nothing waits for it.

const (
	// settleTime lets a failover go first, and lets checks that change together share a look.
	settleTime = 500 * time.Millisecond
	// While a port is closed, the pause between two looks grows up to longestPause. Each look runs systemctl.
	longestPause = 10 * time.Second
	// ownersKept is when the machine is searched again: a port can get another unit between two checks.
	ownersKept  = time.Hour
	showTimeout = 5 * time.Second
)

// WatchEndings keeps ready how the servers of failed checks have ended, until ctx is done.
func (c *Checks) WatchEndings(ctx context.Context, cfg func() *config.Config) error {
	w := endingWatch{findOwners: c.findOwners, show: systemd.Client{}.Show}
	var next <-chan time.Time
	var pause time.Duration
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.Turned:
			pause = 0
		case <-next:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(settleTime):
		}
		endings, isSettled := w.look(ctx, time.Now(), c.sightings(cfg()))
		c.endings.Store(&endings)
		if pause = min(2*pause+settleTime, longestPause); isSettled {
			pause = ownersKept
		}
		next = time.After(pause)
	}
}

// sighting is the latest result of a check.
type sighting struct {
	alias  string
	passes bool
	closed netip.AddrPort // has refused the connection; invalid: none has
	worked time.Time      // tells one failure from the next
}

// sightings returns those of the checks that know their ports. Units and databases have their own reports.
func (c *Checks) sightings(cfg *config.Config) (all []sighting) {
	for _, d := range cfg.Duties {
		if h := c.Get(d.Name); h != nil && h.cfg.Load().Script != nil && d.Units == nil && d.Database == nil {
			all = append(all, c.sighting(d.Name, h))
		}
	}
	return all
}

func (c *Checks) sighting(alias string, h *healthCheck) sighting {
	return sighting{alias: alias, passes: c.Last(alias).Succeeded(), closed: h.failed.Load().closedPort(), worked: c.Worked(alias)}
}

// endedUnit returns the unit that had the closed port of a check, if it does not run.
func (c *Checks) endedUnit(s sighting) (unit systemd.Unit, found bool) {
	if endings := c.endings.Load(); endings != nil {
		unit, found = (*endings)[s]
	}
	return unit, found
}

// owner is a server with its unit, or "".
type owner struct {
	ports.Server
	unit string
}

func (c *Checks) findOwners() (all []owner) {
	for _, s := range ports.Servers() {
		all = append(all, owner{s, systemd.UnitOf(s.PID)})
	}
	c.Log.Debug("noted the units of the open ports", "ports", len(all))
	return all
}

// census has the servers of this machine at a time.
type census struct {
	owners []owner
	taken  time.Time // zero: it may be outdated
}

// unitAt returns the unit that had an address, or "" unless exactly one had it.
func (c census) unitAt(at netip.AddrPort) string {
	var units []string
	for _, o := range c.owners {
		if o.Accepts(at) && !slices.Contains(units, o.unit) {
			units = append(units, o.unit)
		}
	}
	if len(units) != 1 {
		return ""
	}
	return units[0]
}

type endingWatch struct {
	findOwners func() []owner
	show       func(ctx context.Context, units ...string) ([]systemd.Unit, error)
	latest     census
	// whilePassing has a census for each alias. A later one lacks the server of a check that fails.
	whilePassing map[string]census
}

// look returns the units that have ended. isSettled reports that only a turn of a check calls for the next look.
func (w *endingWatch) look(ctx context.Context, now time.Time, checks []sighting) (ended map[sighting]systemd.Unit, isSettled bool) {
	isCurrent := w.noteOwners(now, checks)
	var refused []sighting
	var names []string
	for _, s := range checks {
		if name := w.whilePassing[s.alias].unitAt(s.closed); name != "" {
			refused, names = append(refused, s), append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, isCurrent
	}
	ctx, cancel := context.WithTimeout(ctx, showTimeout)
	defer cancel()
	units, _ := w.show(ctx, names...) // without them, the error of the check stands alone
	ended = map[sighting]systemd.Unit{}
	for i, unit := range units {
		if unit.State != systemd.Running {
			ended[refused[i]] = unit
		}
	}
	return ended, false
}

// noteOwners takes a census for the checks that have begun to pass, and reports whether all of them have one.
// A check that flaps must not keep the machine searched all the time.
func (w *endingWatch) noteOwners(now time.Time, checks []sighting) (isCurrent bool) {
	needsOne := func(s sighting) bool { return s.passes && now.Sub(w.whilePassing[s.alias].taken) >= ownersKept }
	if slices.ContainsFunc(checks, needsOne) && now.Sub(w.latest.taken) >= usersKept {
		w.latest = census{w.findOwners(), now}
	}
	before := w.whilePassing
	w.whilePassing = map[string]census{}
	for _, s := range checks {
		own := before[s.alias]
		if !s.passes {
			own.taken = time.Time{}
		} else if w.latest.taken.Equal(now) {
			own = w.latest
		}
		w.whilePassing[s.alias] = own
	}
	return !slices.ContainsFunc(checks, needsOne)
}
