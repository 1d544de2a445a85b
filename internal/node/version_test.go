package node_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// TestForgedVersionInState: a forged set drove an earlier release to the highest version, which is in its
// state file. After the upgrade, peers accept its changes again.
func TestForgedVersionInState(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		h, other := c.Hosts[0], c.Hosts[1]
		for i := range 2 { // the second start finds what the first one left
			h.Kill()
			path := filepath.Join(h.Disk(), "lib", "murakumo", "state.json")
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			b = regexp.MustCompile(`"version": \d+`).ReplaceAll(b, fmt.Appendf(nil, `"version": %d`, uint64(math.MaxInt64)))
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
			h.Start()
			name := fmt.Sprintf("new-%d", i)
			if _, err := h.Core().Services.AddRecords(t.Context(), []control.RecordSpec{{Name: name, TTL: 30, Priority: catalog.Master, Weight: 7}}); err != nil {
				t.Fatal(err)
			}
			c.Within(20*time.Second, "the peer has the new record", func() string {
				if n := other.View().Name(name); n == nil || len(n.Entries()) == 0 {
					return "it is missing"
				}
				return ""
			})
		}
	})
}
