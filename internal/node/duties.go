package node

import (
	"murakumo/internal/core/failover"
	"murakumo/internal/node/duty"
)

// This file connects the duties to their parts, of which package duty knows only interfaces.

// addDutyParts creates the parts of a new duty.
func (c *Core) addDutyParts(x *duty.Duty, driver *failover.DutyDriver) duty.Parts {
	var parts duty.Parts
	if x.Settings().Database != nil {
		parts.Database = c.databases.Add(x, driver, driver.Last)
	}
	return parts
}

// removeDutyParts forgets the parts of a duty that ends.
func (c *Core) removeDutyParts(alias string) {
	c.databases.Remove(alias)
}
