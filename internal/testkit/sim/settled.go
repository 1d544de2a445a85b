package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/catalog"
)

// This file waits for what a cluster shows to its clients.

// Table returns the visible table as sorted text, so that tables can be compared.
func (h *Host) Table() string {
	var lines []string
	for e := range h.View().Entries() {
		lines = append(lines, fmt.Sprintf("%s %s %d %s %d active=%v duty=%s owner=%s", e.Addr, e.Name, e.TTL, e.Priority, e.Weight, e.Active, e.Duty, e.Owner))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// Points returns where DNS on this host leads for the service: the hosts with an active record of the best priority.
// It shares no code with the daemon.
func (h *Host) Points() []netip.Addr {
	best, at := catalog.Origin, []netip.Addr(nil)
	n := h.View().Name(Service)
	if n == nil {
		return nil
	}
	for _, e := range n.Entries() {
		switch {
		case !e.Active || e.Priority > best:
		case e.Priority < best:
			best, at = e.Priority, []netip.Addr{e.Addr}
		default:
			at = append(at, e.Addr)
		}
	}
	slices.SortFunc(at, netip.Addr.Compare)
	return at
}

// Settled returns what is wrong with the cluster, or "". All running hosts must have the same table, with all running
// hosts and no others. DNS must lead to want everywhere. Only want may be active, and it must have the address.
func (c *Cluster) Settled(want *Host) string {
	var first *Host
	running := 0
	for _, h := range c.Hosts {
		if h.process() != nil {
			running++
		}
	}
	for _, h := range c.Hosts {
		if h.process() == nil {
			continue
		}
		if first == nil {
			first = h
			hosts := 0
			for e := range h.View().Entries() {
				if e.Priority == catalog.Origin {
					hosts++
				}
			}
			if hosts != running {
				return fmt.Sprintf("%s shows %d hosts, %d run", h.Addr, hosts, running)
			}
		}
		if a, b := first.Table(), h.Table(); a != b {
			return fmt.Sprintf("%s and %s have different tables:\n%s\n--\n%s", first.Addr, h.Addr, a, b)
		}
		if at := h.Points(); !slices.Equal(at, []netip.Addr{want.Addr}) {
			return fmt.Sprintf("DNS on %s points to %v, not to %s", h.Addr, at, want.Addr)
		}
	}
	for _, e := range first.View().Name(Service).Entries() {
		if on := e.Duty == catalog.DutyActive; on != (e.Owner == want.Addr) {
			return fmt.Sprintf("%s has duty %s", e.Owner, e.Duty)
		}
	}
	if at := c.World.Holder(); at != want.Addr {
		return fmt.Sprintf("the address is at %v, not at %s", at, want.Addr)
	}
	return ""
}

// Within waits until ok returns "". It returns how long that took, and fails the test after the limit.
func (c *Cluster) Within(limit time.Duration, what string, ok func() string) time.Duration {
	c.t.Helper()
	start := time.Now()
	for {
		wrong := ok()
		if wrong == "" {
			return time.Since(start)
		}
		if time.Since(start) >= limit {
			c.t.Fatalf("%s: not within %v: %s\nhooks:\n%s", what, limit, wrong, strings.Join(c.World.Moves(), "\n"))
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// Holds fails the test if ok returns anything but "" during the time.
func (c *Cluster) Holds(d time.Duration, what string, ok func() string) {
	c.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if wrong := ok(); wrong != "" {
			c.t.Fatalf("%s: no longer so: %s\nhooks:\n%s", what, wrong, strings.Join(c.World.Moves(), "\n"))
		}
	}
}
