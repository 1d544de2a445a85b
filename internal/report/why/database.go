package why

import (
	"fmt"
	"time"

	"murakumo/internal/database/dbreport"
)

// Database is what a host has of a database whose data are replicated.
type Database struct {
	dbreport.Summary
	// Lag is by how many seconds a replica is behind.
	Lag float64 `json:"lag"`
	// Asynchronous reports that no commit waits for the host.
	Asynchronous bool `json:"asynchronous,omitempty"`
	// NeedsWait reports that a write waits for replicas only if its client asks for that, with the WAIT of Redis.
	NeedsWait bool `json:"needs_wait,omitempty"`
	// Paused is why the host leaves its server alone, such as "paused by alice: new disks", since PausedSince; "": it does not.
	Paused      string    `json:"paused,omitempty"`
	PausedSince time.Time `json:"paused_since,omitzero"`
	// Discarded is how many transactions were removed from this host since its daemon started, because the history of the primary lacked them.
	Discarded uint64 `json:"discarded"`
}

// String returns the role for people, with the lag of a replica, the progress of long work, and whether a restart is due.
func (d *Database) String() string {
	text := d.role()
	if d.Progress != nil {
		text += ", " + d.Progress.String()
	}
	if d.RestartDue != "" {
		text += ", restart due"
	}
	return text
}

func (d *Database) role() string {
	switch {
	case d.Role == dbreport.RoleReplica && d.Asynchronous:
		return fmt.Sprintf("replica, %.1f s, confirms nothing", d.Lag)
	case d.Role == dbreport.RoleReplica:
		return fmt.Sprintf("replica, %.1f s", d.Lag)
	case d.Role == dbreport.RoleUnusable:
		return "unusable: " + d.Why
	}
	return string(d.Role)
}

// isIncomplete reports whether the host has no data that others could use, which explains what else is wrong with it.
func (d *Database) isIncomplete() bool { return d != nil && d.IsIncomplete() }
