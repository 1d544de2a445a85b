package sim_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/sighting"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/sim"
)

// TestCauses: each fault hits the active host of a cluster that has a past, and the story has its
// reasons, and no others.
func TestCauses(t *testing.T) {
	for _, c := range []struct {
		name  string
		form  form
		fault func(*trial)
		want  []sighting.Code
	}{
		{"on-inactivate hangs", withVIP, (*trial).hookHangs, []sighting.Code{sighting.CheckFailed, sighting.WaitHook}},
		{"on-inactivate hangs", withLease, (*trial).hookHangs, []sighting.Code{sighting.CheckFailed, sighting.WaitHook}},
		{"a cable is pulled", withVIP, (*trial).cablePulled, []sighting.Code{sighting.LinkDown}},
		{"a host is isolated", withVIP, (*trial).isolation, []sighting.Code{sighting.Unheard, sighting.BothActive}},
		{"a daemon stands still", withVIP, (*trial).daemonStalls, []sighting.Code{sighting.Stalled, "wait-neighbours"}},
		{"a freeze is forgotten", withVIP, (*trial).freeze, []sighting.Code{sighting.CheckFailed, "wait-order", "wait-order"}},
		{"a host is drained", withRounds, (*trial).drain, []sighting.Code{sighting.Drained}},
	} {
		t.Run(c.name+", "+c.form.String(), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				o := newOutages(t, c.form, 0)
				defer o.Stop()
				active := o.Hosts[0]
				if c.form != withRounds {
					active = o.Hosts[1]
					o.try((*trial).move, active, nil, 0)
					o.settle()
				}
				begin := time.Now()
				o.try(c.fault, active, nil, 20*time.Second)
				o.settle()
				o.ask(nil)
				past, err := o.Hosts[2].Core().Past.History(t.Context(), sim.Service, begin)
				at := slices.IndexFunc(past.Incidents, func(i why.Incident) bool { return i.Out > 0 })
				if err != nil || at < 0 || !slices.EqualFunc(past.Incidents[at].Reasons, c.want, func(r why.Reason, c sighting.Code) bool { return r.Code == c }) {
					t.Errorf("%v, want %v:\n%s", err, c.want, past.Text())
				}
				answer, err := o.Hosts[2].Core().Past.Why(t.Context(), sim.Service)
				summary := strings.Join(answer.Summary, "\n")
				if err != nil || strings.Contains(summary, "moved it") || strings.Contains(summary, "written on both") != slices.Contains(c.want, sighting.BothActive) {
					t.Errorf("%v:\n%s", err, summary)
				}
			})
		})
	}
}

// TestHangingHookIsNamed: while on-inactivate hangs, each host says that the takeover waits for it.
func TestHangingHookIsNamed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		o := newOutages(t, withVIP, 0)
		defer o.Stop()
		o.Hosts[0].HangHooks()
		o.Hosts[0].Break()
		time.Sleep(8 * time.Second)
		for _, h := range o.Hosts {
			answer, err := h.Core().Past.Why(t.Context(), sim.Service)
			text := answer.Text(time.Now())
			if err != nil || !strings.Contains(text, "\nAny takeover waits for server-01: its on-inactivate has been running since ") ||
				!strings.Contains(text, "on-inactivate of mysql-server still runs on server-01") {
				t.Errorf("%s: %v\n%s", h.Addr, err, text)
			}
		}
	})
}

// TestStoppedMasterHadServed: with activity-check, too, the other hosts know for how long a host
// without a journal was active.
func TestStoppedMasterHadServed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		o := newOutages(t, withRounds, 0)
		defer o.Stop()
		o.try((*trial).drain, o.Hosts[0], nil, 10*time.Second)
		o.settle()
		time.Sleep(20 * time.Second)
		defer o.inject(o.Hosts[0], sighting.Stopped)()
		o.Hosts[0].Shutdown()
		time.Sleep(settled)
		o.ask(o.Hosts[0])
		answer, err := o.Hosts[1].Core().Past.Why(t.Context(), sim.Service)
		if text := answer.Text(time.Now()); err != nil || !strings.Contains(text, "server-02 took over because the daemon on server-01 was stopped.") {
			t.Errorf("%v\n%s", err, text)
		}
	})
}
