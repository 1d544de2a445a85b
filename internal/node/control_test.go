package node_test

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/sim"
)

func attributes(c interface{ Attributes() []control.Attribute }) string {
	var all []string
	for _, a := range c.Attributes() {
		all = append(all, a.Name+"="+a.Value)
	}
	return strings.Join(all, " ")
}

// TestSetAttribute: mrkmctl set changes what can change while a node runs. For other settings, the error names the
// configuration key.
func TestSetAttribute(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		core := c.Hosts[0].Core()
		if a, err := core.SetAttribute(t.Context(), "log_level", "DEBUG"); a != (control.Attribute{Name: "log_level", Value: "debug"}) || err != nil {
			t.Errorf("log_level: %v, %v", a, err)
		}
		before := attributes(core)
		for _, bad := range []struct {
			name, value string
			kind        control.Kind
			text        string
		}{
			{"node_lifetime", "0.4", control.Invalid, "node_lifetime: expected seconds"},
			{"node_lifetime", "5", control.Conflict, "gossip-node-lifetime takes effect at a start"},
			{"log_level", "loud", control.Invalid, "log_level: expected debug"},
			{"port", "53", control.NotFound, "no attribute"},
		} {
			_, err := core.SetAttribute(t.Context(), bad.name, bad.value)
			if err == nil || control.KindOf(err) != bad.kind || !strings.Contains(err.Error(), bad.text) {
				t.Errorf("%s=%s: %v", bad.name, bad.value, err)
			}
		}
		if got := attributes(core); got != before {
			t.Errorf("a refused value was applied: %s", got)
		}
	})
}

// TestRunning: the running configuration has the aliases that mrkmctl added, changed and deleted.
func TestRunning(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		core := c.Hosts[0].Core()
		spec := func(name string, ttl uint32) control.RecordSpec {
			return control.RecordSpec{Name: name, TTL: ttl, Priority: catalog.Backup, Weight: 7}
		}
		if _, err := core.Services.AddRecords(t.Context(), []control.RecordSpec{spec("zz", 1), spec("aa", 2), spec(sim.Service, 3), spec("server-01", 4)}); err != nil {
			t.Fatal(err)
		}
		cfg := core.Running()
		alias := func(name string, ttl uint32) config.Alias {
			return config.Alias{Name: name, TTL: ttl, Priority: catalog.Backup, Weight: 7}
		}
		if want := []config.Alias{alias(sim.Service, 3), alias("aa", 2), alias("zz", 1)}; fmt.Sprint(cfg.Aliases) != fmt.Sprint(want) {
			t.Errorf("aliases %+v, want %+v", cfg.Aliases, want)
		}
		if cfg.Host.TTL != 4 {
			t.Errorf("host %+v", cfg.Host)
		}
		if err := core.Services.DeleteRecords(t.Context(), []string{sim.Service, "aa"}); err != nil {
			t.Fatal(err)
		}
		if got := core.Running().Aliases; len(got) != 1 || got[0] != alias("zz", 1) {
			t.Errorf("aliases after deleting: %+v", got)
		}
		file := string(core.Configuration())
		for text, want := range map[string]bool{"\n  - zz,1,backup,7\n": true, "host: \"10.0.0.1, server-01, 4\"\n": true, "auth-key: \"a key for the simulation\"\n": true, sim.Service: false, "health-check": false} {
			if strings.Contains(file, text) != want {
				t.Errorf("%q in the file: %v\n%s", text, !want, file)
			}
		}
	})
}

// TestRunCheck: a check on demand does not change the scheduled results, the record or the duty.
func TestRunCheck(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		h := c.Hosts[0]
		core := h.Core()
		feed := make(chan control.Event, 10)
		defer watch(t, core, feed)()
		last := func() control.CheckResult {
			all := core.Checks()
			if len(all) != 1 || all[0].Name != sim.Service || all[0].Interval != 1 || all[0].Timeout != 1 || all[0].Push || all[0].Last == nil {
				t.Fatalf("checks: %+v", all)
			}
			return *all[0].Last
		}
		// The service fails and recovers between two scheduled probes.
		scheduled := last()
		c.Within(2*time.Second, "a probe", func() string {
			if reflect.DeepEqual(last(), scheduled) {
				return "none yet"
			}
			return ""
		})
		scheduled = last()
		h.Break()
		for range 20 {
			v, err := core.Services.RunCheck(t.Context(), sim.Service)
			if err != nil || v.Succeeded() || v.Error != "the service does not answer" || v.Name != sim.Service {
				t.Errorf("broken: %+v, %v", v, err)
			}
		}
		h.Mend()
		if v, err := core.Services.RunCheck(t.Context(), sim.Service); err != nil || !v.Succeeded() || v.Error != "" {
			t.Errorf("mended: %+v, %v", v, err)
		}
		if now := last(); !reflect.DeepEqual(now, scheduled) {
			t.Errorf("the last scheduled result was %+v and is %+v", scheduled, now)
		}
		c.Holds(5*time.Second, "nothing has changed", func() string { return c.Settled(h) })
		if now := last(); now.Time.Sub(scheduled.Time)%time.Second != 0 || !now.Succeeded() {
			t.Errorf("the schedule has shifted: from %v to %v", scheduled.Time, now.Time)
		}
		if _, err := core.Services.RunCheck(t.Context(), "nobody"); control.KindOf(err) != control.NotFound {
			t.Errorf("an unknown check: %v", err)
		}
		if len(feed) > 0 {
			t.Errorf("unexpected event: %v", <-feed)
		}
		if all := core.Checks(); all[0].Health != "healthy" {
			t.Errorf("health %s", all[0].Health)
		}
	})
}

// watch sends the events of a core to a channel until end is called.
func watch(t *testing.T, core interface{ Feed() *control.Feed }, to chan<- control.Event) (end func()) {
	subscription := core.Feed().Subscribe()
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer subscription.Close()
		for {
			select {
			case <-subscription.Wake():
				events, _ := subscription.Take()
				for _, e := range events {
					to <- e
				}
			case <-stop:
				return
			}
		}
	}()
	return func() { close(stop); <-done }
}

// TestNodeEvents: the event of a failed check has its error, that of a hook its outcome.
func TestNodeEvents(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		h := c.Hosts[0]
		feed := make(chan control.Event, 10)
		defer watch(t, h.Core(), feed)()
		h.Break()
		var got []string
		for range 2 {
			e := <-feed
			got = append(got, string(e.Kind)+" "+e.String())
		}
		want := []string{
			"health 10.0.0.1 mysql-server: healthy -> unhealthy (transition 1): the service does not answer",
			"hook 10.0.0.1 mysql-server: hook for inactive: ok after 0.7 s (transition 2)",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q\nwant %q", got, want)
		}
		h.Mend()
		if e := <-feed; e.Transition.Status != "healthy" || e.Transition.Error != "" {
			t.Errorf("mended: %v", e)
		}
	})
}

// TestClearDead: mrkmctl clear-dead-list removes the names of dead nodes from the table.
func TestClearDead(t *testing.T) {
	pair(t, func(t *testing.T, c *sim.Cluster) {
		core := c.Hosts[0].Core()
		if n, err := core.Hosts.ClearDead(t.Context()); n != 0 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
		c.Hosts[1].Kill()
		time.Sleep(15 * time.Second)
		if core.View().Name("server-02") == nil {
			t.Error("the name of the dead node is not in the table")
		}
		if n, err := core.Hosts.ClearDead(t.Context()); n != 1 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
		if core.View().Name("server-02") != nil {
			t.Error("the name of the dead node is still in the table")
		}
	})
	// The command fails before gossip runs.
	pair(t, func(t *testing.T, c *sim.Cluster) {
		c.Hosts[0].Kill()
		core := c.Hosts[0].New()
		if _, err := core.Hosts.ClearDead(context.Background()); err == nil {
			t.Error("no error")
		}
	})
}
