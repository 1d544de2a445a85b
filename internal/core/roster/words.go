package roster

import "murakumo/internal/core/catalog"

// Word returns the state of a host as the terminal and the page show it: alive, stopped, dead,
// silent, heard, unknown or removed.
func (h Host) Word() string {
	switch {
	case h.Contact == Deaf:
		return "heard"
	case h.Contact == Silent:
		return "silent"
	case h.Status == catalog.Left:
		return "stopped"
	}
	return h.Status.String()
}

// Word returns what a host does for a service, or why it does nothing.
func (c Candidate) Word() string {
	switch {
	case !c.IsAlive():
		return c.Host.Word()
	case c.Role != Inactive && c.Role != Standby:
		return c.Role.String()
	case c.Paused:
		return "paused"
	case c.Drained:
		return "drained"
	case c.Reserved && c.Role == Inactive:
		return "never takes over"
	case c.Frozen:
		return "frozen"
	case c.Role == Standby && c.Readiness != Ready:
		return "not ready"
	}
	return c.Role.String()
}
