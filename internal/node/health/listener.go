package health

import (
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"murakumo/internal/host/vip"
	"murakumo/internal/lib/ports"
)

// failedAt is the error of a check after it had connected, or tried to connect, to an address.
type failedAt struct {
	error
	at netip.AddrPort
}

func (e *failedAt) Unwrap() error { return e.error }

// closedPort returns the address if it has refused the connection. The error can be nil.
func (e *failedAt) closedPort() netip.AddrPort {
	if e == nil || !errors.Is(e, syscall.ECONNREFUSED) {
		return netip.AddrPort{}
	}
	return e.at
}

// portUsers tells which programs listen. To find them, all sockets and open files of this machine are read. So all checks and all who
// ask share one result: hundreds of checks can fail at once, and the daemon needs its time for the failovers then.
type portUsers struct {
	mu   sync.Mutex
	read time.Time
	find func(netip.AddrPort) (ports.Program, bool)
}

// usersKept is how long a result counts.
const usersKept = 10 * time.Second

// of returns the program at an address, from a result that is newer than after.
func (u *portUsers) of(at netip.AddrPort, after time.Time) (ports.Program, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.read) >= usersKept || u.read.Before(after) {
		u.find = ports.Users("tcp")
		u.read = time.Now()
	}
	return u.find(at)
}

// Failure returns why a service does not work, "" if its check has not failed. It names the program that listens on the port: that may not be
// the service, but one that was left over. For a closed port, it says how the unit has ended that had it.
func (c *Checks) Failure(name string) string {
	last, h := c.Last(name), c.Get(name)
	if h == nil || last.Error == "" {
		return last.Error
	}
	failed := h.failed.Load()
	if failed == nil || !failed.at.Addr().IsLoopback() && !vip.IsLocal(failed.at.Addr()) {
		return last.Error
	}
	if unit, found := c.endedUnit(name); found {
		return fmt.Sprintf("%s (port %d belonged to %s: %s)", last.Error, failed.at.Port(), unit.Name, unit.Reason)
	}
	if p, found := c.users.of(failed.at, c.Worked(name)); found && p.Name != "" { // without a name, it has just ended
		return fmt.Sprintf("%s (port %d belongs to %s, process %s)", last.Error, failed.at.Port(), p.Name, p.PID)
	}
	return last.Error
}
