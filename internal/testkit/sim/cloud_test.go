package sim_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/cloud"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/testkit/sim"
)

// byHook moves the address by on-activate. verb is that of verify.
func byHook(verb string) func(*sim.Cluster) {
	return func(c *sim.Cluster) {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) {
				cfg.Duties[0].OnActivate, cfg.Duties[0].Verify = config.Command{sim.CloudProgram, "take"}, config.Command{sim.CloudProgram, verb}
			})
		}
	}
}

// eachWay runs a story for each way to move an address in a cloud.
func eachWay(t *testing.T, f func(t *testing.T, c *sim.Cluster) *sim.Host) {
	for name, way := range map[string]func(*sim.Cluster){"cloud": (*sim.Cluster).InCloud, "check": byHook("check"), "plain": byHook("plain")} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) { way(c); c.World.SilenceNeighbours() }, f)
		})
	}
}

// moved returns "" if these hosts, and no others, have got the address so far.
func moved(c *sim.Cluster, hosts ...int) func() string {
	return func() string {
		var want []netip.Addr
		for _, i := range hosts {
			want = append(want, c.Hosts[i].Addr)
		}
		if got := slices.DeleteFunc(c.Cloud.Moves(), func(a netip.Addr) bool { return !a.IsValid() }); !slices.Equal(got, want) {
			return fmt.Sprintf("the address went to %v, not to %v", got, want)
		}
		return ""
	}
}

// wantProblem checks how many problems of a row a host lists.
func wantProblem(t *testing.T, h *sim.Host, row problem.Row, want int) {
	t.Helper()
	all := h.Core().Survey.Problems(t.Context())
	if got := len(slices.DeleteFunc(slices.Clone(all), func(f doctor.Finding) bool { return f.Code != row.Code })); got != want {
		t.Errorf("%s lists %s %d times, not %d: %+v", h.Addr, row.Code, got, want, all)
	}
}

func isolate(c *sim.Cluster, h *sim.Host) (heal func()) {
	return c.Net.Cut(func(from, to netip.Addr) bool { return (from == h.Addr) != (to == h.Addr) })
}

func move(t *testing.T, c *sim.Cluster, to *sim.Host) ([]control.Step, error) {
	return c.Hosts[0].Core().Orders.Order(t.Context(), control.Order{Action: "move", Alias: sim.Service, To: to.Addr.String()})
}

// TestCloudOutage: an outage of the API alone moves nothing.
func TestCloudOutage(t *testing.T) {
	eachWay(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start := time.Now()
		c.Cloud.Set(sim.CloudFaults{Down: true})
		time.Sleep(65 * time.Second)
		if strings.HasSuffix(t.Name(), "cloud") {
			if _, err := move(t, c, c.Hosts[1]); err == nil {
				t.Error("a move that the cloud cannot follow was not refused")
			}
			wantProblem(t, c.Hosts[2], problem.CloudSilent.Row, 1)
			wantProblem(t, c.Hosts[2], problem.CloudUnready.Row, 0)
		}
		c.Cloud.Set(sim.CloudFaults{})
		c.Holds(45*time.Second, "the address stays", moved(c, 0))
		wantTimes(t, c, start, 0, 0, 0)
		return c.Hosts[0]
	})
}

// TestCloudPartition: a partition moves the address once. The larger side keeps it afterwards.
func TestCloudPartition(t *testing.T) {
	eachWay(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Net.AddClients()
		heal := isolate(c, c.Hosts[0])
		c.Within(10*time.Second, "the next host takes the address", moved(c, 0, 1))
		c.Holds(40*time.Second, "and keeps it", moved(c, 0, 1))
		wantProblem(t, c.Hosts[0], problem.LeftToSilent.Row, 1)
		heal()
		c.Holds(40*time.Second, "also after the partition", moved(c, 0, 1))
		return c.Hosts[1]
	})
}

// TestCloudRestartInPartition: the old host takes nothing back, although it has forgotten the others.
func TestCloudRestartInPartition(t *testing.T) {
	eachWay(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		heal := isolate(c, c.Hosts[0])
		time.Sleep(10 * time.Second)
		c.Hosts[0].Pause()
		c.Hosts[0].Start()
		c.Holds(40*time.Second, "the address has moved once", moved(c, 0, 1))
		heal()
		c.Holds(20*time.Second, "and stays at the host that served", moved(c, 0, 1))
		return c.Hosts[1]
	})
}

// TestCloudRepair: an address that somebody has removed comes back, also while a standby is dead.
func TestCloudRepair(t *testing.T) {
	eachWay(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Hosts[2].Kill()
		time.Sleep(2 * time.Minute)
		c.Cloud.Give(netip.Addr{})
		c.Within(21*time.Second, "the address is back", moved(c, 0, 0))
		return c.Hosts[0]
	})
}

// TestCloudHandsOver: if the active host cannot get the address back, a standby that can gets the duty.
func TestCloudHandsOver(t *testing.T) {
	eachWay(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Cloud.Set(sim.CloudFaults{Full: []netip.Addr{c.Hosts[0].Addr}})
		c.Cloud.Give(netip.Addr{})
		c.Within(25*time.Second, "the next host takes the address", moved(c, 0, 1))
		wantProblem(t, c.Hosts[1], problem.TakeoverFailed.Row, 1)
		return c.Hosts[1]
	})
}

// TestCloudDownAndHostDies: the next host is active and tries until it works. The duty does not circle,
// and a restart of the daemon does not end the move.
func TestCloudDownAndHostDies(t *testing.T) {
	oneActiveWith(t, (*sim.Cluster).InCloud, func(t *testing.T, c *sim.Cluster) *sim.Host {
		start, next := time.Now(), c.Hosts[1]
		c.Cloud.Set(sim.CloudFaults{Down: true})
		c.Hosts[0].Kill()
		time.Sleep(time.Minute)
		wantProblem(t, next, problem.Undelivered.Row, 1)
		next.Pause()
		next.Start()
		time.Sleep(10 * time.Second)
		c.Cloud.Set(sim.CloudFaults{})
		c.Within(35*time.Second, "the address follows", moved(c, 0, 1))
		time.Sleep(time.Second)
		wantTimes(t, c, start, 3300*time.Millisecond, 0, 1)
		if all := next.Journal(); !slices.ContainsFunc(all, func(e journal.Entry) bool { return e.Event == journal.Delivered }) {
			t.Errorf("the journal lacks the delivery: %+v", all)
		}
		return next
	})
}

// TestCloudMove: --move refuses a standby without permission, and waits for a slow cloud.
func TestCloudMove(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) {
		c.InCloud()
		c.Exclusive()
		c.Cloud.Set(sim.CloudFaults{Denied: []netip.Addr{c.Hosts[1].Addr}})
	}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		wantProblem(t, c.Hosts[0], problem.CloudUnready.Row, 1)
		if _, err := move(t, c, c.Hosts[1]); err == nil || !strings.Contains(err.Error(), "the token is read-only") {
			t.Errorf("a move to a host without permission: %v", err)
		}
		c.Cloud.Set(sim.CloudFaults{Move: 12 * time.Second})
		if _, err := c.Hosts[0].Core().Survey.Doctor(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantProblem(t, c.Hosts[0], problem.CloudUnready.Row, 0)
		takes := c.Cloud.Calls("take")
		steps, err := move(t, c, c.Hosts[1])
		if err != nil || len(steps) != 2 || steps[1].Failed || moved(c, 0, 1)() != "" || c.Cloud.Calls("take") != takes+1 {
			t.Errorf("a slow move: %+v, %v, %s", steps, err, moved(c, 0, 1)())
		}
		c.Cloud.Set(sim.CloudFaults{Move: 40 * time.Second})
		if steps, err = move(t, c, c.Hosts[2]); err != nil || len(steps) != 2 || !steps[1].Failed {
			t.Errorf("a move that takes longer than the command: %+v, %v", steps, err)
		}
		c.Within(15*time.Second, "it finishes", moved(c, 0, 1, 2))
		c.Cloud.Set(sim.CloudFaults{Full: []netip.Addr{c.Hosts[1].Addr}})
		if steps, err = move(t, c, c.Hosts[1]); err != nil || len(steps) != 2 || !strings.Contains(steps[1].Text, "has given the service up") {
			t.Errorf("a move that the cloud refuses: %+v, %v", steps, err)
		}
		c.Within(15*time.Second, "another host has the address", moved(c, 0, 1, 2, 0))
		return c.Hosts[0]
	})
}

// TestCloudUnreadyGoesLast: the host that takes over is one that has proved that it can. A reload
// changes the cloud, and hosts notice that they differ.
func TestCloudUnreadyGoesLast(t *testing.T) {
	oneActive(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Cloud.Set(sim.CloudFaults{Denied: []netip.Addr{c.Hosts[1].Addr}})
		c.InCloud()
		for i, h := range c.Hosts {
			if err := h.Reload(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(6 * time.Second)
			wantProblem(t, h, problem.DutyDiffers.Row, min(1, 2-i))
		}
		c.Hosts[0].Kill()
		c.Within(5*time.Second, "the ready host takes the address", moved(c, 0, 2))
		return c.Hosts[2]
	})
}

// TestVerifyOfDeadService: the status 3 of systemctl is-active has no special meaning. If on-activate
// cannot start the service, the duty moves, with and without on-inactivate.
func TestVerifyOfDeadService(t *testing.T) {
	for name, onInactivate := range map[string]config.Command{"without on-inactivate": nil, "with on-inactivate": {"stop"}} {
		t.Run(name, func(t *testing.T) {
			oneActiveWith(t, func(c *sim.Cluster) {
				for _, h := range c.Hosts {
					h.Edit(func(cfg *config.Config) {
						d := &cfg.Duties[0]
						cfg.HealthChecks, d.OnActivate, d.OnInactivate, d.Verify = nil, config.Command{"start"}, onInactivate, config.Command{"is-active"}
					})
				}
			}, func(t *testing.T, c *sim.Cluster) *sim.Host {
				c.Hosts[0].Break()
				time.Sleep(35 * time.Second)
				wantProblem(t, c.Hosts[0], problem.VerifyFails.Row, 1)
				c.Hosts[0].FailHooks(true)
				c.Within(15*time.Second, "the next host takes over", func() string { return c.Acts(c.Hosts[1]) })
				return c.Hosts[1]
			})
		})
	}
}

// A standby dies, and soon verify fails. on-activate runs at once, unless the file shows a cloud,
// in which the standby may have taken the resource.
func TestVerifyAfterLostStandby(t *testing.T) {
	script := filepath.Join(t.TempDir(), "assign")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nhcloud assign\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, story := range map[string]struct {
		keys    string
		repairs bool
	}{
		"no cloud":    {`on-activate: [/bin/sh, -c, "app start"], verify: [/bin/sh, -c, "app status"]`, true},
		"on-activate": {`on-activate: ` + script + `, verify: [/bin/sh, -c, "app status"]`, false},
		"full path":   {`on-activate: [/bin/sh, -c, "/usr/bin/hcloud assign"], verify: [/bin/sh, -c, "app status"]`, false},
		"wrapper":     {`on-activate: [/bin/sh, -c, "app start"], verify: /usr/bin/env A=b hcloud describe`, false},
		"verify":      {`on-activate: [/bin/sh, -c, "app start"], verify: [/bin/sh, -c, "hcloud describe"]`, false},
		"line":        {`on-activate: [/bin/sh, -c, "app start"], verify: [/bin/sh, -c, "echo murakumo-verify: free"]`, false},
		"key":         {`on-activate: [/bin/sh, -c, "app start"], verify: [/bin/sh, -c, "app status"], vip: 10.0.0.9/24, cloud: /bin/true`, false},
	} {
		t.Run(name, func(t *testing.T) {
			file, err := config.Parse("f.yml", []byte("auth-key: 0123456789abcdef\nhost: 10.0.0.1, one\nalias: [{name: app, "+story.keys+"}]\n"), config.Options{})
			if err != nil {
				t.Fatal(err)
			}
			oneActiveWith(t, func(c *sim.Cluster) {
				byHook("plain")(c)
				for _, h := range c.Hosts {
					h.Edit(func(cfg *config.Config) { cfg.Duties[0].VerifySees = file.Duties[0].VerifySees })
				}
			}, func(t *testing.T, c *sim.Cluster) *sim.Host {
				time.Sleep(12 * time.Second)
				c.Hosts[1].Kill()
				time.Sleep(5 * time.Second)
				c.Cloud.Give(netip.Addr{})
				if story.repairs {
					c.Within(11*time.Second, "the resource is back", moved(c, 0, 0))
				} else {
					c.Holds(40*time.Second, "nothing is taken", moved(c, 0))
				}
				return c.Hosts[0]
			})
		})
	}
}

// TestSharedResourceInPartition: nothing in the file shows that the hosts share what on-activate attaches. Each
// repairs it once, and then clients are left in peace. The operator can still choose the side.
func TestSharedResourceInPartition(t *testing.T) {
	oneActiveOf(t, 2, func(c *sim.Cluster) {
		byHook("plain")(c)
		c.World.SilenceNeighbours()
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].VerifySees = cloud.SeesHost })
		}
	}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		first := c.Hosts[0]
		heal := c.Net.Cut(sim.Partition([]netip.Addr{first.Addr}, []netip.Addr{c.Hosts[1].Addr}))
		time.Sleep(100 * time.Second)
		if wrong := moved(c, 0, 1, 0, 1)(); wrong != "" {
			t.Fatal(wrong)
		}
		if text := fmt.Sprint(first.Core().Survey.Problems(t.Context())); !strings.Contains(text, "the last repair was undone, so on-activate waits until") {
			t.Errorf("the pause is not reported: %s", text)
		}
		c.Hosts[1].Kill()
		if err := first.Core().Services.RunHook(t.Context(), sim.Service); err != nil {
			t.Fatal(err)
		}
		c.Within(5*time.Second, "run-hook takes it", moved(c, 0, 1, 0, 1, 0))
		heal()
		return first
	})
}

// TestCloudWhy: an outage is over when the cloud has moved.
func TestCloudWhy(t *testing.T) {
	oneActiveWith(t, (*sim.Cluster).InCloud, func(t *testing.T, c *sim.Cluster) *sim.Host {
		c.Cloud.Set(sim.CloudFaults{Move: 12 * time.Second})
		c.Hosts[0].Kill()
		time.Sleep(20 * time.Second)
		answer, err := c.Hosts[2].Core().Past.Why(t.Context(), sim.Service)
		if text := fmt.Sprint(answer); err != nil || !strings.Contains(text, "The cloud has delivered the address there since") || !strings.Contains(text, "down for 15") {
			t.Errorf("%s, %v", text, err)
		}
		c.Hosts[0].Start()
		time.Sleep(time.Minute)
		c.Cloud.Give(netip.Addr{})
		time.Sleep(30 * time.Second)
		c.Cloud.Set(sim.CloudFaults{Down: true})
		time.Sleep(time.Minute)
		answer, err = c.Hosts[2].Core().Past.Why(t.Context(), sim.Service)
		if text := fmt.Sprint(answer); err != nil || !strings.Contains(text, "the cloud no longer delivered the address") || !strings.Contains(text, "clients would not follow") {
			t.Errorf("%s, %v", text, err)
		}
		return c.Hosts[1]
	})
}

// TestCloudReload: a reload keeps what follows the duty, and moves nothing.
func TestCloudReload(t *testing.T) {
	eachWay(t, func(t *testing.T, c *sim.Cluster) *sim.Host {
		for _, h := range c.Hosts {
			h.Edit(func(cfg *config.Config) { cfg.Duties[0].ActivateTimeout += time.Second })
			if err := h.Reload(); err != nil {
				t.Fatal(err)
			}
		}
		c.Holds(15*time.Second, "the address stays", moved(c, 0))
		c.Cloud.Give(netip.Addr{})
		c.Within(11*time.Second, "it is still looked after", moved(c, 0, 0))
		c.Hosts[0].Edit(func(cfg *config.Config) { cfg.Duties[0].Cloud, cfg.Duties[0].Verify = config.Cloud{}, nil })
		if err := c.Hosts[0].Reload(); err != nil {
			t.Fatal(err)
		}
		c.Cloud.Give(netip.Addr{})
		c.Holds(25*time.Second, "without the keys, it is left alone", moved(c, 0, 0))
		return c.Hosts[0]
	})
}

// TestReadersAskNoCloud: what the page and the metrics ask for costs no request to the cloud, on any host,
// and has the last result.
func TestReadersAskNoCloud(t *testing.T) {
	oneActiveWith(t, func(c *sim.Cluster) {
		c.InCloud()
		c.Cloud.Set(sim.CloudFaults{Denied: []netip.Addr{c.Hosts[1].Addr}})
	}, func(t *testing.T, c *sim.Cluster) *sim.Host {
		calls := func() int { return c.Cloud.Calls("ready") + c.Cloud.Calls("where") + c.Cloud.Calls("take") }
		viewer, ctx := c.Hosts[0].Core(), t.Context()
		before, begin := calls(), time.Now()
		for range 40 {
			d, err := viewer.Survey.Survey(ctx)
			if err != nil || !strings.Contains(d.Text(), "the token is read-only") || len(d.Findings) != 1 || len(d.Nodes[1].Links) != 2 {
				t.Fatalf("%v, %+v\n%s", err, d.Nodes, d.Text())
			}
			viewer.Survey.Assess(ctx)
			viewer.Past.Chronicle(ctx)
			viewer.Survey.Databases(ctx)
			_, _ = viewer.Past.Why(ctx, sim.Service)
		}
		read, took := calls()-before, time.Since(begin)
		time.Sleep(took)
		// The hosts ask by themselves, too, and each of the three may do so just at the end of a period.
		if unread := calls() - before - read; read > unread+3 {
			t.Errorf("%d requests with a reader, and %d without one", read, unread)
		}
		return c.Hosts[0]
	})
}
