package sim_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

// TestPauseOfDatabase: each host stores its pause. It needs all hosts to begin, and none to end. The hosts have no data, so no server is needed.
func TestPauseOfDatabase(t *testing.T) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, 3)
		defer c.Stop()
		c.OneActive()
		c.Exclusive()
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.HealthChecks = nil // a database has its own
				cfg.Duties[0].Database = &config.Database{Kind: "postgres", Data: filepath.Join(t.TempDir(), "data"), TakesOver: true, Confirms: true}
			})
		}
		c.Start()
		time.Sleep(5 * time.Second)
		one, two, three := c.Hosts[0], c.Hosts[1], c.Hosts[2]
		want := func(got string, parts ...string) {
			t.Helper()
			for _, part := range parts {
				if !strings.Contains(got, part) {
					t.Errorf("want %q in\n%s", part, got)
				}
			}
		}
		do := func(action string) string {
			return order(t, one, control.Order{Action: control.Action(action), Alias: sim.Service})
		}
		paused := func(hosts int) {
			t.Helper()
			time.Sleep(2 * time.Second)
			if table := control.TableText(control.Table(one.View())); strings.Count(table, "(paused)") != hosts {
				t.Fatalf("want %d paused hosts in\n%s", hosts, table)
			}
		}
		told := func() string {
			answer, err := one.Core().Past.Why(t.Context(), sim.Service)
			if err != nil {
				t.Fatal(err)
			}
			text := "\n" + answer.Summary[0] + "\n"
			for _, f := range one.Core().Survey.Problems(t.Context()) {
				text += f.Text + ". " + f.Remedy + "\n"
			}
			return text
		}
		want(do("freeze"), "no automatic changes on ", "mrkmctl pause "+sim.Service)
		do("unfreeze")

		three.Kill()
		want(do("pause"), "was not paused: server-03 does not answer")
		paused(0)
		three.Start()
		time.Sleep(5 * time.Second)

		two.SlowDisk(5 * time.Second)
		want(do("pause"), "NOT PAUSED on all hosts, only on server-01, server-03", "server-02: cannot store the order in ")
		two.SlowDisk(0)
		time.Sleep(10 * time.Second)
		want(do("pause"), "paused on server-01, server-02, server-03:")
		three.Kill()
		three.Start()
		time.Sleep(5 * time.Second)
		paused(3)
		want(told(), "\nmysql-server has been PAUSED on server-01, server-02 and server-03 since ", "(paused by an operator)", "mysql-server on server-01, server-02, server-03 is paused by an operator")
		const refused = "To end the pause: mrkmctl resume " + sim.Service
		want(do("move"), refused)
		want(order(t, one, control.Order{Action: "drain"}), refused)
		_, err := one.Core().Databases.Promote(t.Context(), sim.Service, nil)
		errs := []error{err}
		for _, o := range []control.DatabaseOrder{control.Adopt, control.Rebuild, control.AcceptLoss} {
			_, err := one.Core().Databases.OrderDatabase(t.Context(), sim.Service, o)
			errs = append(errs, err)
		}
		for i, err := range errs {
			if err == nil || !strings.Contains(err.Error(), refused) {
				t.Errorf("order %d about data: %v", i, err)
			}
		}

		three.Kill()
		want(do("resume"), "again on server-01, server-02\n", "NOT RESUMED on server-03")
		three.Start()
		time.Sleep(5 * time.Second)
		paused(1)
		want(told(), "PAUSED on server-03 since", "mysql-server on server-03 is paused", "is done: mrkmctl resume")
		do("resume")
		paused(0)
	})
}
