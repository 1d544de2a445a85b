package health

import (
	"fmt"
	"net/netip"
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

// portUser is a text about the program that listened at an address.
type portUser struct {
	text string
	at   time.Time
}

// userKept is how long it counts: to find the program, all open files of this machine are looked at.
const userKept = 10 * time.Second

// Failure returns why a service does not work, "" if its check has not failed. It names the program that listens on the port: that may not be
// the service, but one that was left over.
func (c *Checks) Failure(name string) string {
	last, h := c.Last(name), c.Get(name)
	if h == nil || last.Error == "" {
		return last.Error
	}
	at, user := h.at.Load(), h.user.Load()
	if at == nil || !at.Addr().IsLoopback() && !vip.IsLocal(at.Addr()) {
		return last.Error
	}
	if user == nil || time.Since(user.at) >= userKept {
		user = &portUser{at: time.Now()}
		if p, found := ports.User("tcp", *at); found {
			user.text = fmt.Sprintf(" (port %d belongs to %s, process %s)", at.Port(), p.Name, p.PID)
		}
		h.user.Store(user)
	}
	return last.Error + user.text
}
