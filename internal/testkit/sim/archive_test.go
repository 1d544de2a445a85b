package sim_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/sim"
)

// diary is a cluster whose first two hosts have a service with a virtual IP.
type diary struct {
	*sim.Cluster
	t     *testing.T
	begin time.Time
}

func withDiary(t *testing.T, hosts int, prepare func(*sim.Cluster), story func(diary)) {
	bubble(t, func(t *testing.T) {
		c := sim.NewCluster(t, hosts)
		c.OneActive()
		for _, h := range c.Hosts[2:] {
			h.Edit(func(cfg *config.Config) { cfg.Aliases, cfg.HealthChecks, cfg.Duties = nil, nil, nil })
		}
		if prepare != nil {
			prepare(c)
		}
		c.Start()
		defer c.Stop()
		time.Sleep(30 * time.Second)
		story(diary{c, t, time.Now()})
	})
}

// history returns the list of mrkmctl why --since on a host.
func (d diary) history(h *sim.Host) why.History {
	d.t.Helper()
	got, err := h.Core().Past.Recount(d.t.Context(), "", d.begin, why.Story{None: true})
	if err != nil {
		d.t.Fatal(err)
	}
	return got
}

// until returns the times in which clients were harmed, as a host tells them of the time before another.
func (d diary) until(h *sim.Host, end time.Time) (all []string) {
	d.t.Helper()
	for _, p := range d.history(h).Periods {
		if p.From.Before(end) {
			all = append(all, fmt.Sprintf("%s %v after %v for %v", p.Name, p.State, p.From.Sub(d.begin), p.To.Sub(p.From)))
		}
	}
	return all
}

func (d diary) expect(h *sim.Host, end time.Time, want []string, when string) {
	d.t.Helper()
	if got := d.until(h, end); len(want) == 0 || !slices.Equal(got, want) {
		d.t.Errorf("%s, %s has %q, want %q\n%s", when, h.Addr, got, want, d.history(h).List())
	}
}

// fail lets the service fail on its two hosts for a time.
func (d diary) fail(length time.Duration) {
	d.Hosts[0].Break()
	d.Hosts[1].Break()
	time.Sleep(length)
	d.Hosts[0].Mend()
	d.Hosts[1].Mend()
	time.Sleep(30 * time.Second)
}

// Nobody has asked before its only witness dies. Then the witness loses its disk, and all daemons restart.
func TestOutageOutlivesItsWitness(t *testing.T) {
	withDiary(t, 3, nil, func(d diary) {
		active, standby, other := d.Hosts[0], d.Hosts[1], d.Hosts[2]
		standby.Shutdown()
		d.fail(8 * time.Second)
		standby.Start()
		time.Sleep(time.Minute)
		end := time.Now()
		time.Sleep(5 * time.Second)
		active.Kill()
		time.Sleep(30 * time.Second)
		want := d.until(other, end)
		if in := d.history(other).Incidents; !slices.ContainsFunc(in, func(in why.Incident) bool { return in.Begin.Before(end) && in.Out > 6 }) {
			d.t.Fatalf("the outage is gone:\n%s", d.history(other).List())
		}
		d.expect(standby, end, want, "after the death")
		active.WipeDisk()
		active.Start()
		time.Sleep(time.Minute)
		standby.Shutdown()
		other.Shutdown()
		d.expect(active, end, want, "with a new disk, and alone")
		d.Start()
		time.Sleep(time.Minute)
		d.expect(other, end, want, "after a restart")
	})
}

// The host that returns says what its silence was. That stays when the host that took over is stopped.
func TestReturningWitnessRefinesAnOutage(t *testing.T) {
	withDiary(t, 3, nil, func(d diary) {
		active, standby, other := d.Hosts[0], d.Hosts[1], d.Hosts[2]
		trigger := func() sighting.Code {
			in := d.history(other).Incidents
			return in[slices.IndexFunc(in, func(in why.Incident) bool { return in.Out > 0 })].Reasons[0].Code
		}
		active.Kill()
		time.Sleep(3 * time.Minute)
		if got := trigger(); got != "silent" {
			d.t.Errorf("while it is away: %s", got)
		}
		active.Start()
		time.Sleep(time.Minute)
		end := time.Now()
		time.Sleep(5 * time.Second)
		want := d.until(standby, end)
		standby.Shutdown()
		time.Sleep(time.Minute)
		if got := trigger(); got != "power-lost" {
			d.t.Errorf("after its return: %s", got)
		}
		d.expect(other, end, want, "without the second host")
	})
}

// A standby that was cut off has stored its own account. The witnesses that it hears again correct that.
func TestCutOffHostInventsNoOutage(t *testing.T) {
	withDiary(t, 3, nil, func(d diary) {
		plug := d.Hosts[1].Unplug()
		time.Sleep(2 * time.Minute)
		d.history(d.Hosts[1])
		plug()
		time.Sleep(time.Minute)
		for _, h := range d.Hosts {
			if got := d.history(h); len(got.Periods) > 0 || len(got.Uptimes[0].Gaps) > 0 {
				d.t.Errorf("%s:\n%s", h.Addr, got.List())
			}
		}
	})
}

// A host that is no keeper, and was away, lists an outage whose witnesses are both gone.
func TestHostThatWasAwayGetsTheOutages(t *testing.T) {
	withDiary(t, 7, nil, func(d diary) {
		away := d.Hosts[6]
		d.history(away)
		away.Shutdown()
		d.fail(8 * time.Second)
		end := time.Now()
		want := d.until(d.Hosts[0], end)
		time.Sleep(5 * time.Second)
		d.Hosts[0].Kill()
		d.Hosts[1].Kill()
		away.Start()
		time.Sleep(time.Minute)
		d.expect(away, end, want, "after its return")
	})
}

// The entries of a journal give way to others. The outage does not.
func TestPlannedWorkKeepsAnOutage(t *testing.T) {
	withDiary(t, 3, nil, func(d diary) {
		d.fail(8 * time.Second)
		end := time.Now()
		time.Sleep(5 * time.Second)
		want := d.until(d.Hosts[0], end)
		for i := range 9 {
			h := d.Hosts[i%2]
			order(d.t, h, control.Order{Action: control.Drain})
			order(d.t, h, control.Order{Action: control.Undrain})
			for range 25 {
				h.Core().Journal().Add(journal.Entry{Event: journal.State, Kind: availability.Service, Status: journal.Withdrawn, Names: []string{strings.Repeat("x", 30_000)}})
			}
			time.Sleep(10 * time.Second)
		}
		for _, h := range d.Hosts {
			d.expect(h, end, want, "after nine drains")
		}
	})
}

// The death of a host changes neither the outages of its listener, nor how long that has served. Its removal does not, either.
func TestDeathKeepsTheUptime(t *testing.T) {
	listen := func(c *sim.Cluster) {
		c.Hosts[0].Listeners = []doctor.Listener{}
		c.Hosts[0].Edit(func(cfg *config.Config) { cfg.Proxies = []config.Proxy{{Name: "front"}} })
	}
	withDiary(t, 3, listen, func(d diary) {
		dying, other := d.Hosts[0], d.Hosts[2]
		front := availability.OfListener("front", dying.Addr)
		for _, state := range []availability.State{availability.Down, availability.Up} {
			dying.Core().Journal().Add(journal.Entry{Event: journal.State, Kind: front.Kind, Names: []string{front.Name}, Status: state.String()})
			time.Sleep(30 * time.Second)
		}
		d.fail(30 * time.Second)
		time.Sleep(5 * time.Minute)
		end := time.Now()
		time.Sleep(15 * time.Second)
		dying.Kill()
		time.Sleep(time.Minute)
		want := d.until(other, end)
		check := func(when string) {
			d.expect(d.Hosts[1], end, want, when)
			got := d.history(other)
			for _, subject := range []availability.Subject{front, availability.OfService(sim.Service)} {
				i := slices.IndexFunc(got.Uptimes, func(u why.Uptime) bool { return u.Subject == subject })
				if i < 0 || got.Uptimes[i].Down < 28 || got.Uptimes[i].Up < 300 {
					d.t.Errorf("%s, %s: %+v", when, subject.Name, got.Uptimes)
				}
			}
		}
		check("after the death")
		if err := other.Core().Hosts.DeleteNodes(d.t.Context(), []string{dying.Addr.String()}); err != nil {
			d.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		check("after the removal")
	})
}

// After the clocks were set, each outage is as long as before, and as long ago.
func TestStepOfTheClockKeepsTheHistory(t *testing.T) {
	for name, c := range map[string]struct {
		hosts int
		step  time.Duration
	}{
		"the active host, 30 s": {1, 30 * time.Second}, "the active host, 1 h": {1, time.Hour}, "the active host, -1 h": {1, -time.Hour},
		"all hosts, 1 h": {3, time.Hour}, "all hosts, -1 h": {3, -time.Hour},
	} {
		withDiary(t, 3, nil, func(d diary) {
			d.fail(8 * time.Second)
			end := time.Now()
			want := d.until(d.Hosts[0], end)
			time.Sleep(5 * time.Second)
			for _, h := range d.Hosts[:c.hosts] {
				h.StepClock(c.step)
			}
			time.Sleep(time.Minute)
			d.Hosts[0].Break() // a failover
			time.Sleep(time.Minute)
			all := d.until(d.Hosts[2], time.Now())
			for _, h := range d.Hosts {
				d.expect(h, end, want, name)
				d.expect(h, time.Now(), all, name)
			}
		})
	}
}

// While all is well, no host reads or asks anything for the history.
func TestKeepersRestWhileAllIsWell(t *testing.T) {
	withDiary(t, 3, nil, func(d diary) {
		d.fail(8 * time.Second)
		judged := func() (until time.Time) {
			d.Hosts[2].Core().Journal().Outages.Use(func(a *sighting.Archive) { until = a.Window([]netip.Addr{d.Hosts[0].Addr}) })
			return until
		}
		before := judged()
		time.Sleep(5 * time.Minute)
		if got := judged(); before.IsZero() || !got.Equal(before) {
			d.t.Errorf("judged until %v, and later until %v", before, got)
		}
	})
}
