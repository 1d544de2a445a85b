package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// happened returns the entries about the service and the nodes since n, one per line.
func happened(h *sim.Host, n int) string {
	var all []string
	for _, e := range h.Journal()[n:] {
		if e.Event == journal.State || e.Event == journal.Alone { // when they come depends on the looks
			continue
		}
		line := strings.Join(slices.DeleteFunc([]string{string(e.Event), e.Status, e.Outcome, e.Reason, e.Why, e.Error}, func(s string) bool { return s == "" }), " ")
		if e.Peer.IsValid() {
			line += " " + e.Peer.String()
		}
		all = append(all, line)
	}
	return strings.Join(all, "\n")
}

// TestJournal: the journal has a failover, commands, a reload and a restart.
func TestJournal(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		h, other := c.Hosts[0], c.Hosts[1]
		begin := len(h.Journal())
		h.Break()
		c.Within(15*time.Second, "the other takes over", func() string { return c.Settled(other) })
		time.Sleep(5 * time.Second)
		if got, want := happened(h, begin), `unhealthy failover the service does not answer
inactive failover unhealthy
seen active 10.0.0.2
hook inactive ok failover`; got != want {
			t.Errorf("a failover:\n%s\nwant:\n%s", got, want)
		}

		begin = len(h.Journal())
		if _, err := h.Core().Services.AddRecords(t.Context(), []control.RecordSpec{{Name: "web", TTL: 30, Priority: catalog.Backup, Weight: 7}}); err != nil {
			t.Fatal(err)
		}
		if err := h.Core().Reload(func() (*config.Config, error) { return h.File(), nil }); err != nil {
			t.Fatal(err)
		}
		other.Kill()
		c.Within(15*time.Second, "the other is missed", func() string {
			if !strings.Contains(happened(h, begin), "lost") {
				return "not yet"
			}
			return ""
		})
		h.Shutdown()
		h.Start()
		time.Sleep(time.Second)
		if got, want := happened(h, begin), fmt.Sprintf(`commanded added or changed this service: backup, TTL 30, weight 7
reloaded
lost %s
stopped released it released its services
started`, other.Addr); got != want {
			t.Errorf("the rest:\n%s\nwant:\n%s", got, want)
		}
		for _, e := range h.Journal() {
			if e.Event == journal.HookEnded && (e.Seconds < 0.7 || e.Alias != sim.Service) {
				t.Errorf("a hook: %+v", e)
			}
		}
	})
}
