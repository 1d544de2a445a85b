package operate

import (
	"slices"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/core/definition"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/duty"
	"murakumo/internal/report/control"
)

// This file has what the commands do with the definitions of services.

// The facts of a host have at most toldDefinitions. mrkmctl doctor compares maxDefinitions.
const toldDefinitions, maxDefinitions = 100, 1000

// definitions returns [doctor.Facts.Definitions] for some aliases, first for those with one active host.
func definitions(cfg *config.Config, most int) map[string]definition.Definition {
	hasDuty := map[string]bool{}
	for _, d := range cfg.Duties {
		hasDuty[d.Name] = true
	}
	all := map[string]definition.Definition{"": cfg.ClusterDefinition()}
	for _, wantsDuty := range []bool{true, false} {
		for _, a := range cfg.Aliases {
			if hasDuty[a.Name] == wantsDuty && len(all) <= most {
				all[a.Name] = cfg.Definition(a)
			}
		}
	}
	return all
}

// refuseDiffering returns why an operator's move needs --force: its target differs from the active host.
// Other mistakes are left to the move.
func (c *Commands) refuseDiffering(o control.Order) error {
	host, _ := c.member(o.To)
	s := c.serviceAt(o.Alias, host)
	target, _ := s.Standby()
	if o.To != "" {
		target, _ = s.Candidate(host)
	}
	active := s.Select(roster.Candidate.HasDuty)
	if o.Force || len(active) != 1 || s.Follows() || !target.IsAlive() {
		return nil
	}
	var keys []string
	for _, name := range duty.Differences(c.View(), o.Alias, active[0].Address, target.Address) {
		key, _ := name.Split()
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil
	}
	return control.Errorf(control.Conflict, "%[1]s defines %[2]s in another way than %[3]s, so nothing was moved. They differ in: %[4]s. "+
		"mrkmctl doctor has the values. Use the same on both, or move all the same: mrkmctl move %[5]s %[6]s --force",
		target.Label(), o.Alias, active[0].Label(), strings.Join(slices.Compact(keys), ", "), shell.Word(o.Alias), shell.Word(target.Label()))
}
