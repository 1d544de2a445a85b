package operate

import (
	"fmt"
	"slices"

	"murakumo/internal/core/roster"
	"murakumo/internal/report/control"
)

// refuseLostVIPs returns a failed step for each service with a client check that lacks a virtual IP without this host.
// That check cannot show it: standbys with the same wrong address pass their tests, and no client goes there.
func (c *Commands) refuseLostVIPs() (refusals []control.Step) {
	for _, alias := range c.ProvenChecks() {
		s := c.service(alias)
		own, _ := s.Candidate(c.View().Self())
		if !hasServedLast(s, own) {
			continue
		}
		others := s.Select(isActive)
		if next, found := s.Standby(); found && own.HasDuty() { // as in a dry run
			others = append(others, next)
		}
		for _, other := range others {
			for _, vip := range own.Addresses {
				if !slices.Contains(other.Addresses, vip) {
					text := fmt.Sprintf("%s%s has the virtual IP %v in the file of this host, and not in that of %s. "+
						"If clients use it, add it there. Otherwise remove it here. Then reload", doNotStop, alias, vip, other.Label())
					refusals = append(refusals, control.Step{Alias: alias, Text: text, Failed: true})
				}
			}
		}
	}
	return refusals
}

// hasServedLast reports whether a host is active, or was before the present one. An address of any other standby has been out of use for longer.
func hasServedLast(s roster.Service, host roster.Candidate) bool {
	later := s.Select(func(c roster.Candidate) bool { return c.Activation > host.Activation })
	return host.Activation > 0 && len(later) <= 1
}
