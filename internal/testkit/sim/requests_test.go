package sim_test

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/golden"
	"murakumo/internal/testkit/sim"
)

// timeOfDay matches what depends on the delays of the network, and on the time zone.
var timeOfDay = regexp.MustCompile(`\d{4}-\d\d-\d\dT[^"]+`)

// TestRequestReplies sends requests to a host byte for byte, as any release may, and compares the
// bytes of the replies.
func TestRequestReplies(t *testing.T) {
	golden.Files(t, "testdata/requests/replies.txt", func(t *testing.T, story string) (played string) {
		synctest.Test(t, func(t *testing.T) {
			c := sim.NewCluster(t, 3)
			defer c.Stop()
			c.OneActive()
			c.Exclusive()
			for _, h := range c.Hosts {
				h.Edit(func(cfg *config.Config) {
					cfg.HealthChecks = nil // a database has its own
					cfg.Duties[0].Database = &config.Database{Kind: "postgres", Data: filepath.Join(t.TempDir(), "data")}
				})
			}
			c.Start()
			time.Sleep(5 * time.Second)
			names := strings.NewReplacer("DATABASE", sim.Service, "THIRD", c.Hosts[2].Addr.String())
			var reply []byte
			send := func(words []string) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				request := names.Replace(strings.Join(words, " "))
				var err error
				reply, err = c.Hosts[0].Core().Peers.Do(ctx, c.Hosts[1].Addr, []byte(request))
				if err != nil {
					t.Errorf("%s: %v", request, err)
				}
			}
			played = golden.Story(story, send, func() []string { return []string{timeOfDay.ReplaceAllString(string(reply), "TIME")} })
		})
		return played
	})
}
