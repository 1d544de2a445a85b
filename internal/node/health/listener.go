package health

import (
	"fmt"
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/host/vip"
	"murakumo/internal/lib/ports"
)

// failedAt is the error of a check after it had connected, or tried to connect, to an address.
type failedAt struct {
	error
	at netip.AddrPort
}

func (e failedAt) Unwrap() error { return e.error }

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
// the service, but one that was left over.
func (c *Checks) Failure(name string) string {
	last, h := c.Last(name), c.Get(name)
	if h == nil || last.Error == "" {
		return last.Error
	}
	at := h.at.Load()
	if at == nil || !at.Addr().IsLoopback() && !vip.IsLocal(at.Addr()) {
		return last.Error
	}
	if p, found := c.users.of(*at, c.Worked(name)); found {
		return fmt.Sprintf("%s (port %d belongs to %s, process %s)", last.Error, at.Port(), p.Name, p.PID)
	}
	return last.Error
}
