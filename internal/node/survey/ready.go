package survey

import (
	"cmp"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// drainSearch is how many entries of the journal are searched for the latest drain.
const drainSearch = 1000

// Self returns what the other hosts cannot know of the readiness of this one.
func (c *Local) Self(drainedAt time.Time) doctor.Self {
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
		if me, _ := c.Names.Service(d.Name).Candidate(c.View().Self()); d.Database != nil && d.Database.Read != "" && me.HasDuty() {
			self.InOtherRole = append(self.InOtherRole, d.Database.Read)
		}
	}
	return self
}

// isCountedHealthy reports whether a failure of a check would be a fault that the table does not show yet.
func (c *Local) isCountedHealthy(name string, rule failover.HealthRule) bool {
	return !rule.Follows && c.Health.IsHealthy(name)
}

// DrainedAt returns when the latest drain of this host began, or zero.
func (c *Local) DrainedAt() (at time.Time) {
	for _, e := range c.Journal.Recent(drainSearch) {
		isOwnDrain := e.Event == journal.Commanded && e.Reason == string(cause.DrainOrder)
		if isOwnDrain && e.Time.After(at) {
			at = e.Time
		}
	}
	return at
}
