package orders

import (
	"slices"
	"strings"

	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/duty"
	"murakumo/internal/report/control"
)

// refuseDiffering returns why an operator's move needs --force: its target differs from the active host.
// Other mistakes are left to the move.
func (c *Moves) refuseDiffering(o control.Order) error {
	host, _ := c.Names.Member(o.To)
	s := c.Names.ServiceAt(o.Alias, host)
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
