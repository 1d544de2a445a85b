package unitduty

import (
	"fmt"
	"slices"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
)

// This file keeps a reload from giving running units to another service. Duties and leases belong to
// names, so the new name would start the units beside the host that runs them under the old name.

// CheckChange returns an error if the next configuration renames a service whose units run, or
// gives one of these units to another service.
func (h *Host) CheckChange(now, next *config.Config) error {
	owners := map[string][]string{} // the services of each unit
	for _, d := range now.Duties {
		for _, unit := range fullNames(d.Units) {
			owners[unit] = append(owners[unit], d.Name)
		}
	}
	for _, taker := range next.Duties {
		for _, unit := range fullNames(taker.Units) {
			if slices.Contains(owners[unit], taker.Name) {
				continue
			}
			for _, owner := range owners[unit] {
				if host, found := h.hostRunning(owner); found {
					return fmt.Errorf("%s cannot pass from %s to %s while %[2]s is active on %[4]s: it would run twice. "+
						"First remove it from the files of all hosts, and reload them. Then add it to %[3]s", unit, owner, taker.Name, host)
				}
			}
		}
	}
	return nil
}

// hostRunning returns the name of a host on which the units of an alias may run. The last record of
// a host that is away counts: its units can outlive its daemon.
func (h *Host) hostRunning(alias string) (name string, found bool) {
	if h.Started.Has(alias) {
		return "this host", true
	}
	for _, c := range roster.InAllSites(h.Catalog.View(), alias, nil).Candidates {
		mayRun := c.Role == roster.Starting || c.Role == roster.Active || c.Role == roster.Stopping
		if mayRun && c.Status != catalog.Removed {
			return c.Label(), true
		}
	}
	return "", false
}
