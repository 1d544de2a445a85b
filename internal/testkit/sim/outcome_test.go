package sim_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/sim"
)

// TestRefusedCommand: mrkmctl why tells a command that was refused from one that was carried out.
func TestRefusedCommand(t *testing.T) {
	exclusive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		core := c.Hosts[0].Core()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := core.Arbiter.ReplaceVoter(ctx, netip.MustParseAddr("10.0.0.8"), netip.MustParseAddr("10.0.0.9")); err == nil {
			t.Fatal("a host that is no voter was replaced")
		}
		answer, err := core.Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || strings.Contains(text, "replaced") || !strings.Contains(text, "an operator tried to replace the voter 10.0.0.8 by 10.0.0.9: ") {
			t.Errorf("%v\n%s", err, text)
		}
		return c.Hosts[0]
	})
}
