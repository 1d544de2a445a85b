package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/sighting"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/rate"
	"murakumo/internal/testkit/sim"
)

// TestOutages runs clusters through random faults, one after the other. Afterwards the outages that mrkmctl why --since shows on each
// host are as long as the service was out in fact, and each reason is a fault that was injected. `go test -run TestOutages -runs 1000`
// runs more clusters.
func TestOutages(t *testing.T) {
	needs.OnlySoak(t)
	countedStories(t, 30, rate.OutageStories, func(t *testing.T, seed uint64) bool {
		o := newOutages(t, form(seed%3), seed)
		defer o.Stop()
		for range 3 + o.random.IntN(6) {
			o.fault(nil)
			o.settle()
			time.Sleep(time.Duration(o.random.Int64N(int64(time.Minute))))
		}
		wrong := o.wrongReport(nil)
		if wrong != "" {
			t.Log("WRONG: " + wrong)
		}
		return wrong != ""
	})
}

// form is how the files describe the service.
type form uint64

const (
	withVIP form = iota
	withLease
	withRounds // activity-check
)

func (f form) String() string { return [...]string{"vip", "exclusive", "activity-check"}[f] }

// TestStopWithHookIsAnOutage: the time in which a stopping daemon runs on-inactivate counts, also with its own journal.
func TestStopWithHookIsAnOutage(t *testing.T) {
	bubble(t, func(t *testing.T) {
		const withHooks = 2
		o := newOutages(t, withLease, withHooks)
		defer o.Stop()
		time.Sleep(settled)
		active := o.Hosts[slices.IndexFunc(o.Hosts, func(h *sim.Host) bool { return h.Addr == o.holders()[0] })]
		o.try((*trial).daemonStopped, active, nil, settled)
		o.settle()
		o.ask(nil)
	})
}

// injected is a fault, with the reasons that are true of it.
type injected struct {
	host     *sim.Host // nil: all
	from, to time.Time // to is zero while it lasts
	codes    []sighting.Code
}

// outages is a cluster of which a test knows when no host served the service.
type outages struct {
	*sim.Cluster
	t      *testing.T
	random *rand.Rand
	begin  time.Time
	looks  atomic.Int64 // that found no host which served it
	// less and more are by how much the journals may differ, because no host can know it.
	less, more time.Duration
	// alone is by how much more they may differ without the journal of a host.
	alone map[*sim.Host]time.Duration
	story []string

	form   form
	hooks  bool
	faults []*injected
	off    sync.Map // the hosts that no client reaches, by address
}

const (
	look       = 20 * time.Millisecond  // between two looks at the cluster
	takeover   = 3 * time.Second        // takeover-after
	heartbeats = 300 * time.Millisecond // between two of them
	interval   = time.Second            // between two checks of the service
	missed     = 12 * time.Second       // until all others count a host as lost
	settled    = 5 * time.Second        // after a fault, until nothing changes any more
	// kernelKeeps is how long a host has the VIP after its daemon was killed.
	kernelKeeps = 5 * time.Second
	hookTakes   = 700 * time.Millisecond
)

// newOutages returns a cluster that runs, and is watched.
func newOutages(t *testing.T, f form, seed uint64) *outages {
	o := &outages{Cluster: sim.NewSeededCluster(t, 3, seed), t: t, form: f, alone: map[*sim.Host]time.Duration{}, random: rand.New(rand.NewPCG(seed, 0))}
	if o.hooks = f == withRounds || seed%2 == 0; f != withRounds {
		o.OneActive()
	}
	if f == withLease {
		o.Exclusive()
	}
	for _, h := range o.Hosts {
		h.Edit(func(cfg *config.Config) {
			if o.hooks && f != withRounds {
				cfg.Duties[0].OnActivate, cfg.Duties[0].OnInactivate = config.Command{"attach"}, config.Command{"detach"}
			}
		})
	}
	o.did("form %v, hooks %v", f, o.hooks)
	o.Start()
	o.settle()
	o.begin = time.Now()
	go o.watch(t.Context().Done())
	return o
}

// ask fails the test at a wrong report.
func (o *outages) ask(away *sim.Host) {
	o.t.Helper()
	if wrong := o.wrongReport(away); wrong != "" {
		o.t.Fatal(wrong)
	}
}

// wrongReport compares the outages that each host shows with the truth, and returns the first difference. One host may be away, with its journal.
func (o *outages) wrongReport(away *sim.Host) string {
	o.t.Helper()
	synctest.Wait()
	more := o.more
	if away != nil && o.form == withLease { // its lease may have ended that long after the last sign of life of the others
		more += journal.AliveEvery + takeover
	}
	for _, h := range o.Hosts {
		if h == away {
			continue
		}
		out := o.out()
		past, err := h.Core().Past.History(o.t.Context(), sim.Service, o.begin)
		if err != nil {
			o.t.Fatal(err)
		}
		shown, less := time.Duration(0), o.less+o.alone[away]
		for _, i := range past.Incidents {
			shown += time.Duration(i.Out * float64(time.Second))
			if i.Unsure && away != nil {
				less = out
			} else if i.Unsure && !i.End.IsZero() { // it says "at least", and how long at most
				less += i.End.Sub(i.Begin) - time.Duration(i.Out*float64(time.Second))
			}
			for _, r := range i.Reasons {
				if !o.isTrue(r, away) {
					return fmt.Sprintf("%s shows a reason that was not injected, %+v, without %v:\n%s\n\n%s\n%s", h.Addr, r, away != nil, strings.Join(o.story, "\n"), i.Text(), journalsOf(o.Cluster))
				}
			}
		}
		if shown < out-less || shown > out+more {
			if away != nil {
				o.did("asked without %s", away.Addr)
			}
			return fmt.Sprintf("%s shows outages of %v, but the service was down for %v, -%v +%v:\n%s\n\n%s\n%s", h.Addr, shown, out, o.less, o.more, strings.Join(o.story, "\n"), past.Text(), journalsOf(o.Cluster))
		}
	}
	return ""
}

// isTrue reports whether a reason is a fault that was injected there and then. Only a missing journal
// may leave it open.
func (o *outages) isTrue(r why.Reason, away *sim.Host) bool {
	host := r.Node
	switch r.Code {
	case sighting.Unknown, sighting.Silent, sighting.Unheard:
		if away != nil && away.Addr == r.Node {
			return true
		}
	case sighting.Free, sighting.Preempted, sighting.Meanwhile, "wait-lease", "wait-neighbours", "wait-hosts", "wait-rounds", "wait-release", "wait-obstacle":
		return true // they follow from any fault, and blame none
	case sighting.StandbyStopped:
		r.Code = sighting.Stopped
	case sighting.StandbyKilled, sighting.StandbySilent:
		return slices.ContainsFunc([]sighting.Code{sighting.Crashed, sighting.PowerLost, sighting.Unheard, sighting.LinkDown, sighting.Stalled}, func(code sighting.Code) bool {
			return o.isTrue(why.Reason{Code: code, Node: r.Node, Time: r.Time}, nil)
		})
	case sighting.WaitHook:
		host = r.Other
	case sighting.Stopped:
		if away != nil && away.Addr == r.Node && o.stoppedAfterOrder(away, r.Time) {
			return true
		}
	}
	return slices.ContainsFunc(o.faults, func(f *injected) bool {
		either := (r.Code == sighting.Unheard || r.Code == sighting.BothActive || r.Code == sighting.Yielded) && f.host != nil && f.host.Addr == r.Other
		there := f.host == nil || f.host.Addr == host || either
		then := r.Time.After(f.from.Add(-journal.AliveEvery-time.Second)) && (f.to.IsZero() || r.Time.Before(f.to.Add(missed)))
		return there && then && slices.Contains(f.codes, r.Code)
	})
}

// stoppedAfterOrder reports whether a move or a drain was in force at a time, and the daemon of a host stopped within
// a minute. Without its journal, that looks like a stop with a slow hook.
func (o *outages) stoppedAfterOrder(h *sim.Host, at time.Time) bool {
	ordered := slices.ContainsFunc(o.faults, func(f *injected) bool {
		return slices.Contains(f.codes, sighting.Drained) && !at.Before(f.from) && (f.to.IsZero() || at.Before(f.to.Add(time.Second)))
	})
	return ordered && slices.ContainsFunc(o.faults, func(f *injected) bool {
		return f.host == h && slices.Contains(f.codes, sighting.Stopped) && f.from.After(at) && f.from.Sub(at) < time.Minute
	})
}

// inject notes that a fault begins, and returns what notes its end.
func (o *outages) inject(h *sim.Host, codes ...sighting.Code) (end func()) {
	f := &injected{host: h, from: time.Now(), codes: codes}
	o.faults = append(o.faults, f)
	return func() { f.to = time.Now() }
}

// holders returns the hosts to which clients go.
func (o *outages) holders() []netip.Addr {
	if o.form == withRounds {
		return []netip.Addr{o.World.Holder()}
	}
	return o.World.VIPHolders()
}

func (o *outages) out() time.Duration { return time.Duration(o.looks.Load()) * look }

// watch counts how often no host has the address and a service that works.
func (o *outages) watch(end <-chan struct{}) {
	for {
		select {
		case <-end:
			return
		case <-time.After(look):
		}
		serves := func(a netip.Addr) bool {
			_, off := o.off.Load(a)
			return !off && slices.ContainsFunc(o.Hosts, func(h *sim.Host) bool { return h.Addr == a && h.Works() })
		}
		if !slices.ContainsFunc(o.holders(), serves) {
			o.looks.Add(1)
		}
	}
}

// trial is a fault under way. Another host may have one already.
type trial struct {
	*outages
	h, other *sim.Host
	active   bool
	lasts    time.Duration
}

// trials returns the faults. The first ones can happen during another one.
func trials() []func(*trial) {
	return []func(*trial){
		(*trial).hostDies, (*trial).daemonKilled, (*trial).move, (*trial).serviceFails, (*trial).restart, (*trial).daemonStopped,
		(*trial).powerFails, (*trial).isolation, (*trial).hookHangs, (*trial).cablePulled, (*trial).daemonStalls, (*trial).hostRemoved,
		(*trial).drain, (*trial).freeze,
	}
}

// fault makes something happen, and ends it.
func (o *outages) fault(other *sim.Host) {
	h, kinds := o.Hosts[o.random.IntN(len(o.Hosts))], trials()
	if other != nil {
		kinds = kinds[:6]
	} else if holders := o.holders(); len(holders) > 0 && o.random.IntN(3) == 0 {
		h = o.Hosts[slices.IndexFunc(o.Hosts, func(h *sim.Host) bool { return h.Addr == holders[0] })]
	}
	if h != other {
		o.try(kinds[o.random.IntN(len(kinds))], h, other, time.Duration(o.random.Int64N(int64(2*time.Minute))))
	}
}

func (o *outages) try(fault func(*trial), h, other *sim.Host, lasts time.Duration) {
	o.less, o.more = o.less+5*look, o.more+5*look
	if o.form == withRounds { // its hooks move the address, and may end in any order
		o.less, o.more = o.less+2*hookTakes, o.more+2*hookTakes
	}
	fault(&trial{o, h, other, slices.Contains(o.holders(), h.Addr), lasts})
}

func (x *trial) says(what string) {
	x.did("%s: %s for %v, active %v", x.h.Addr, what, x.lasts, x.active)
}

// wait lets the fault last. Another one may happen meanwhile.
func (x *trial) wait() {
	end := time.Now().Add(x.lasts)
	if x.other == nil && x.random.IntN(2) == 0 {
		time.Sleep(time.Duration(x.random.Int64N(int64(x.lasts))))
		x.fault(x.h)
	}
	time.Sleep(time.Until(end))
}

// away waits while the daemon does not run, asks the other hosts, and starts it.
func (x *trial) away() {
	if x.lasts < takeover { // nobody may notice it
		x.less, x.more = x.less+x.lasts, x.more+takeover
	}
	if x.wait(); x.other == nil && x.lasts > missed {
		time.Sleep(settled) // another host may have returned
		x.ask(x.h)
	}
	x.h.Start()
}

// unheard allows for what nobody knows without heartbeats: when a silent host served last.
func (x *trial) unheard() {
	if x.form == withRounds {
		x.less, x.more = x.less+missed, x.more+2*missed
	}
}

func (x *trial) order(o control.Order) {
	ctx, cancel := context.WithTimeout(x.t.Context(), 10*time.Second)
	defer cancel()
	if _, err := x.h.Core().Orders.Order(ctx, o); err != nil {
		x.did("%v", err)
	}
}

func (x *trial) hostDies() {
	x.says("the host is dead")
	defer x.inject(x.h, sighting.Crashed, sighting.PowerLost)()
	defer x.inject(nil, sighting.LeaseLost)() // it may have been the second voter
	x.unheard()
	x.more += heartbeats // it may have worked after the last one
	x.off.Store(x.h.Addr, true)
	x.h.Kill()
	x.away()
	x.off.Delete(x.h.Addr)
}

func (x *trial) daemonKilled() {
	x.says("the daemon is killed")
	defer x.inject(x.h, sighting.Crashed)()
	defer x.inject(nil, sighting.LeaseLost)()
	if x.unheard(); x.active { // the kernel keeps the VIP until others take over, and the journals of a host that died look the same
		x.more += kernelKeeps + time.Second
	}
	x.h.KillDaemon()
	x.away()
}

func (x *trial) move() {
	x.says("the service moves here")
	defer x.inject(nil, sighting.Moved, sighting.Drained, "wait-order")()
	x.less += time.Second / 2 // which is no outage
	x.order(control.Order{Action: "move", Alias: sim.Service, To: x.h.File().Host.Name})
}

func (x *trial) breaks() (mend func()) {
	end := x.inject(x.h, sighting.CheckFailed, "wait-health")
	x.more += interval // it may have failed just after the last good check
	x.alone[x.h] += 2 * interval
	if x.h.Break(); x.form == withRounds { // it serves before its checks have confirmed that
		x.more += 2 * interval
	}
	return func() { x.h.Mend(); end() }
}

func (x *trial) serviceFails() {
	x.says("the service fails")
	defer x.breaks()()
	x.wait()
}

func (x *trial) restart() {
	x.lasts %= 4 * time.Second
	x.says("the daemon restarts")
	defer x.inject(x.h, sighting.Stopped)()
	defer x.inject(nil, sighting.LeaseLost)()
	if x.active && x.form == withLease { // the kernel removes the VIP with the lease, and no journal has that
		x.less += x.lasts
	}
	x.h.Pause()
	time.Sleep(x.lasts)
	x.h.Start()
}

func (x *trial) daemonStopped() {
	x.says("the daemon is stopped")
	defer x.inject(x.h, sighting.Stopped)()
	defer x.inject(nil, sighting.LeaseLost)()
	x.h.Shutdown()
	x.away()
}

func (x *trial) powerFails() {
	x.lasts += 20 * time.Second // no computer starts faster
	x.says("all hosts are without power")
	defer x.inject(nil, sighting.Crashed, sighting.PowerLost)()
	x.more += journal.AliveEvery // they may have worked after the last sign of life
	begin := time.Now()
	for _, h := range x.Hosts {
		h.Kill()
	}
	x.less += time.Since(begin) // the last one was still there
	x.World.Reboot()
	time.Sleep(x.lasts)
	for _, h := range x.Hosts {
		h.Start()
		time.Sleep(time.Duration(x.random.Int64N(int64(3 * time.Second))))
	}
}

func (x *trial) isolation() {
	x.says("the host is isolated")
	defer x.inject(x.h, sighting.Unheard, sighting.BothActive, sighting.Yielded, sighting.LeaseLost)()
	// Nobody knows whether clients still reached it until another host took over. After a short time, nobody knows which one was isolated.
	if x.unheard(); x.active || x.lasts < missed {
		x.more += takeover + heartbeats + hookTakes
	}
	defer x.Net.Cut(func(from, to netip.Addr) bool { return from != to && (from == x.h.Addr || to == x.h.Addr) })()
	if time.Sleep(x.lasts); x.lasts > missed+settled {
		x.ask(x.h)
	}
}

func (x *trial) hookHangs() {
	x.says("the service fails, and hooks hang")
	defer x.inject(x.h, sighting.WaitHook)()
	x.h.HangHooks()
	mend := x.breaks()
	time.Sleep(missed + x.lasts)
	x.h.MendHooks()
	mend()
}

func (x *trial) cablePulled() {
	if x.form == withRounds { // without a virtual IP, it does not know the link of its clients
		x.isolation()
		return
	}
	x.says("the cable is pulled")
	defer x.inject(x.h, sighting.LinkDown)()
	x.more += heartbeats
	x.off.Store(x.h.Addr, true)
	plug := x.h.Unplug()
	time.Sleep(x.lasts)
	plug()
	x.off.Delete(x.h.Addr)
}

func (x *trial) daemonStalls() {
	if x.form != withVIP { // the simulation stops neither rounds nor leases
		x.isolation()
		return
	}
	x.lasts += missed
	x.says("the daemon stands still")
	defer x.inject(x.h, sighting.Stalled)()
	x.more += kernelKeeps + time.Second
	x.h.Stall(x.lasts)
}

func (x *trial) hostRemoved() {
	if x.form == withLease { // a voter is replaced, not removed
		x.daemonStopped()
		return
	}
	x.says("the host is removed")
	defer x.inject(x.h, sighting.HostRemoved)()
	if x.less += time.Second / 2; x.form == withRounds { // until its hook has ended, it has the address
		x.more += hookTakes
	}
	admin, host := x.Hosts[(slices.Index(x.Hosts, x.h)+1)%len(x.Hosts)].Core(), []string{x.h.Addr.String()}
	if err := admin.Hosts.DeleteNodes(x.t.Context(), host); err != nil {
		x.t.Fatal(err)
	}
	time.Sleep(missed + x.lasts)
	x.ask(x.h)
	_ = admin.Hosts.AddNodes(x.t.Context(), host) // it does not respond yet
	x.h.Start()
}

func (x *trial) drain() {
	x.says("the host is drained")
	defer x.inject(x.h, sighting.Drained, "wait-order")()
	x.less += time.Second / 2
	x.order(control.Order{Action: "drain"})
	time.Sleep(x.lasts)
	x.order(control.Order{Action: "undrain"})
}

func (x *trial) freeze() {
	x.says("the duty is frozen, and the service fails")
	defer x.inject(nil, "wait-order")()
	x.order(control.Order{Action: "freeze", Alias: sim.Service})
	defer x.breaks()()
	time.Sleep(x.lasts)
	x.order(control.Order{Action: "unfreeze", Alias: sim.Service})
	time.Sleep(settled)
}

// settle waits until one host is active for all.
func (o *outages) settle() {
	o.t.Helper()
	o.Within(2*time.Minute, "one host is active", func() (wrong string) {
		if o.form == withRounds {
			return o.Settled(o.Hosts[0])
		}
		for _, h := range o.Hosts {
			if wrong = o.Acts(h); wrong == "" {
				return ""
			}
		}
		return wrong
	})
	time.Sleep(settled)
}

func (o *outages) did(format string, args ...any) {
	o.story = append(o.story, time.Now().UTC().Format("15:04:05.000 ")+fmt.Sprintf(format, args...)+fmt.Sprintf(" (out for %v)", o.out()))
}

// journalsOf returns the entries of all hosts in the order of their times, for a story in internal/report/why/testdata/past.
func journalsOf(c *sim.Cluster) string {
	var all []string
	for _, h := range c.Hosts {
		for _, e := range h.Journal() {
			all = append(all, fmt.Sprintf("%s %s %s reason=%s cause=%s by=%v peer=%v status=%s number=%d follows=%d unnoticed=%.1f took=%.1f error=%q", e.Time.Format("15:04:05.000"), h.File().Host.Name, e.Event, e.Reason, e.Cause.Code, e.Cause.Node, e.Peer, e.Status, e.Transition, e.Cause.Transition, e.Unnoticed, e.Seconds, e.Error))
		}
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}
