package sim

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/config"
)

// CloudProgram is the program of the fake cloud. Besides the verbs of docs/reference/cloud-program.md, it has two for
// verify: "check" names the place, and "plain" only fails. Any other verify fails with the host's service.
const CloudProgram = "cloud"

// Cloud is a fake cloud that delivers one address.
type Cloud struct {
	mu     sync.Mutex // guards all below
	holder netip.Addr
	moves  []netip.Addr
	calls  map[string]int
	faults CloudFaults
}

// CloudFaults is what is wrong with the fake cloud.
type CloudFaults struct {
	Down bool          // its API responds to no host
	Move time.Duration // how long a move takes; it continues if its program is killed
	// Denied hosts have no permission, and ready finds that out. Full hosts have no room, and it does not.
	Denied, Full []netip.Addr
}

// InCloud adds the key cloud after [Cluster.OneActive].
func (c *Cluster) InCloud() {
	for _, h := range c.Hosts {
		h.Edit(func(cfg *config.Config) { cfg.Duties[0].Cloud.Command = config.Command{CloudProgram} })
	}
}

// Set replaces the faults.
func (c *Cloud) Set(f CloudFaults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = f
}

// Give moves the address to a host; to an invalid one: it becomes free.
func (c *Cloud) Give(to netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holder != to {
		c.holder, c.moves = to, append(c.moves, to)
	}
}

// Moves returns the hosts that have got the address, in their order.
func (c *Cloud) Moves() []netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.moves)
}

// Calls returns how often a verb was called.
func (c *Cloud) Calls(verb string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls[verb]
}

// exitStatus is the error of a program.
type exitStatus int

func (e exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(e)) }
func (e exitStatus) ExitCode() int { return int(e) }

// run runs a program on a host.
func (c *Cloud) run(ctx context.Context, h *Host, p *process, command []string) (string, error) {
	if command[0] != CloudProgram {
		if !h.Works() {
			return "inactive\n", exitStatus(3)
		}
		return "active\n", nil
	}
	verb := command[1]
	p.mu.Lock()
	dead := p.dead
	p.mu.Unlock()
	c.mu.Lock()
	if c.calls == nil {
		c.calls = map[string]int{}
	}
	c.calls[verb]++
	f, place := c.faults, "elsewhere"
	switch {
	case c.holder == h.Addr:
		place = "here"
	case !c.holder.IsValid():
		place = "free"
	}
	c.mu.Unlock()
	switch denied := slices.Contains(f.Denied, h.Addr); {
	case f.Down && verb == "check":
		return "murakumo-verify: unknown\n", exitStatus(3)
	case f.Down, dead:
		return "", exitStatus(3)
	case verb == "ready" && denied:
		return "unready the token is read-only\n", exitStatus(1)
	case verb == "where", verb == "ready", place == "here":
		return place + "\n", nil
	case verb == "check":
		return "murakumo-verify: " + place + "\n", exitStatus(1)
	case verb == "take" && denied:
		return "", fmt.Errorf("%w: the token is read-only", exitStatus(1))
	case verb == "plain", denied, slices.Contains(f.Full, h.Addr):
		return "", exitStatus(1)
	}
	moved := make(chan struct{})
	time.AfterFunc(f.Move, func() { c.Give(h.Addr); close(moved) })
	select {
	case <-moved:
		return "", nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
