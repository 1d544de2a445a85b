package cloudduty

import (
	"cmp"
	"context"
	"hash/fnv"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/cloud"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/journal"
)

// This file is the shell of package cloud. Its steps run in the goroutine of the duty's driver, so
// they never act on an older state of the duty. The programs run beside it.

// resource is something that follows the duty: one virtual IP in a cloud, or what verify looks for.
type resource struct {
	address netip.Addr // invalid: verify
	state   cloud.State
	events  []cloud.Event      // for the next step; they are no results
	result  cloud.Event        // of the running call, once it has ended
	cancel  context.CancelFunc // ends the running call
	waiting []chan struct{}    // closed when no reading or test runs
	// isDeclined reports that the journal has why the cloud does not move the address here.
	isDeclined bool
	// notedFailures is the beginning of the latest series of failures of verify that the journal has.
	notedFailures time.Time
}

func (r *resource) isCloud() bool { return r.address.IsValid() }

// Resources are the resources of one duty. A duty without cloud and verify has none.
type Resources struct {
	clouds *Clouds
	name   string
	duty   Duty
	driver Driver

	ctx   context.Context // of the calls; see Begin
	calls sync.WaitGroup

	mu  sync.Mutex   // guards what follows, and each resource
	of  *config.Duty // the configuration that all belongs to
	all []*resource
	// undelivered reports that the journal has an entry whose Delivered is still to come.
	undelivered bool
}

// Begin lets [Resources.Follow] run programs until ctx is done. Call it before the driver runs, and
// call wait after the driver has ended.
func (rs *Resources) Begin(ctx context.Context) (wait func()) {
	rs.ctx = ctx
	return rs.calls.Wait
}

// configure keeps the resources that a configuration still has, and adds its new ones.
func (rs *Resources) configure(cfg *config.Duty) {
	var addresses []netip.Addr
	if len(cfg.Verify) > 0 {
		addresses = append(addresses, netip.Addr{})
	}
	for _, v := range cfg.VIPs {
		if cfg.Cloud.IsSet() {
			addresses = append(addresses, v.Prefix.Addr())
		}
	}
	old, changed := rs.all, rs.of != nil && !slices.Equal(rs.of.Cloud.Command, cfg.Cloud.Command)
	rs.of, rs.all = cfg, nil
	for _, a := range addresses {
		r := &resource{address: a}
		if i := slices.IndexFunc(old, func(r *resource) bool { return r.address == a }); i >= 0 {
			r = old[i]
			old = slices.Delete(old, i, i+1)
		}
		if changed {
			r.events = append(r.events, cloud.Look{})
		}
		rs.all = append(rs.all, r)
	}
	for _, r := range old {
		r.end()
		r.release()
	}
}

// end ends the running call, and drops its result.
func (r *resource) end() {
	if r.cancel != nil {
		r.cancel()
	}
	r.cancel, r.result = nil, nil
}

func (r *resource) release() {
	for _, c := range r.waiting {
		close(c)
	}
	r.waiting = nil
}

// Follow makes the resources follow the duty. It returns when to call it again; zero: only after the
// next step of the duty.
func (rs *Resources) Follow(at cloud.Situation) (next time.Time) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if cfg := rs.duty.Settings(); cfg != rs.of {
		rs.configure(cfg)
	}
	if len(rs.all) == 0 {
		return next
	}
	at.Unheard = at.Unheard || at.Active && !rs.of.Exclusive && rs.lacksRecords()
	for _, r := range rs.all {
		before := r.state
		if result := r.result; result != nil {
			r.end()
			rs.resume(r, result)
			rs.step(r, at, result)
		}
		for _, ev := range r.events {
			rs.step(r, at, ev)
		}
		r.events = nil
		rs.step(r, at, nil)
		rs.logResource(r, before)
		if r.state.Gone != before.Gone || r.state.Failed != before.Failed {
			rs.clouds.Look.Set()
		}
		if r.isCloud() && before.IsDelivered() && r.state.Gone.Count > 0 && !rs.undelivered {
			rs.undelivered = true
			rs.clouds.Journal.Add(journal.Entry{Event: journal.Diverted, Alias: rs.name, Error: r.state.Gone.Detail})
		}
		rs.noteDecline(r)
		if running := r.state.Running; running != cloud.Where && running != cloud.Ready {
			r.release()
		}
		if (before.Unready == "") != (r.state.Unready == "") {
			rs.driver.Wake() // to publish it
		}
		if due := r.state.Due; due.After(time.Now()) && (next.IsZero() || due.Before(next)) {
			next = due
		}
	}
	if rs.undelivered = rs.undelivered && at.Active; rs.undelivered && rs.isDelivered() {
		rs.undelivered = false
		rs.clouds.Journal.Add(journal.Entry{Event: journal.Delivered, Alias: rs.name})
	}
	return next
}

// noteDecline writes to the journal the first error of a cloud that has to move an address here.
func (rs *Resources) noteDecline(r *resource) {
	why := cmp.Or(r.state.Failed.Detail, r.state.Blind.Detail)
	switch {
	case !r.isCloud() || !r.state.Active || r.state.IsDelivered():
		r.isDeclined = false
	case why != "" && !r.isDeclined && rs.undelivered:
		r.isDeclined = true
		rs.clouds.Journal.Add(journal.Entry{Event: journal.Declined, Alias: rs.name, Error: why})
	}
}

// noteFailedVerify writes to the journal the first failure of a series. The others would push the past out of it.
func (rs *Resources) noteFailedVerify(r *resource) {
	if failures := r.state.Gone; !failures.Since.Equal(r.notedFailures) {
		r.notedFailures = failures.Since
		rs.clouds.Journal.Add(journal.Entry{Event: journal.VerifyFailed, Alias: rs.name, Error: failures.Detail})
	}
}

// lacksRecords reports whether a host of an earlier run has not shown up. It may be a candidate.
func (rs *Resources) lacksRecords() bool {
	view := rs.clouds.Catalog.View()
	for host := range rs.clouds.Hosts() {
		if m, _ := view.Member(host); m.Set == nil {
			return true
		}
	}
	return false
}

// resume completes a move that a restart of the daemon has interrupted.
func (rs *Resources) resume(r *resource, result cloud.Event) {
	read, is := result.(cloud.Read)
	if !is || !r.isCloud() || !r.state.Inherited {
		return
	}
	for _, e := range slices.Backward(rs.clouds.Journal.Entries(rs.name)) {
		if e.Alias != rs.name || e.Event != journal.Active && e.Event != journal.Delivered {
			continue
		}
		if rs.undelivered = e.Undelivered; e.Undelivered && read.Place != cloud.Here {
			r.events = append(r.events, cloud.Claim{})
		}
		return
	}
}

func (rs *Resources) step(r *resource, at cloud.Situation, ev cloud.Event) {
	var effects []cloud.Do
	r.state, effects = cloud.Step(rs.resourceRule(r), r.state, time.Now(), at, ev)
	if read, is := ev.(cloud.Read); is && !r.isCloud() && read.Place == cloud.Here {
		rs.driver.Verified()
	}
	for _, do := range effects {
		switch do {
		case cloud.Cancel:
			r.end()
		case cloud.Repair:
			rs.clouds.Log.Warn("verify failed; running on-activate again", "alias", rs.name, "error", r.state.Gone.Detail, "problem", problem.VerifyFails.Code)
			rs.noteFailedVerify(r)
			rs.driver.Reassert()
		case cloud.HandOver:
			rs.duty.NoteFailure(cause.TakeoverFailed.With(r.state.Failed.Detail))
			rs.driver.Undelivered()
		default:
			rs.beginCall(r, do)
		}
	}
}

// maxSpread is by how much the times between two tests differ.
const maxSpread = time.Minute

func (rs *Resources) resourceRule(r *resource) cloud.Rule {
	cfg := rs.of
	if !r.isCloud() { // the next reading comes up to 10 s later, and a hook's failure is retried
		handsOver := cfg.HookStyle == config.StyleService || len(cfg.Units) > 0
		return cloud.Rule{ByHook: true, HandsOver: handsOver, Takeover: cfg.TakeoverAfter + cfg.ActivateTimeout + 20*time.Second}
	}
	h := fnv.New64a()
	h.Write(append(rs.clouds.Self.AsSlice(), r.address.AsSlice()...))
	return cloud.Rule{Takeover: cfg.TakeoverAfter + cloud.TakeLimit, Spread: time.Duration(h.Sum64() % uint64(maxSpread))}
}

// beginCall begins a call. Its result wakes the driver.
func (rs *Resources) beginCall(r *resource, do cloud.Do) {
	ctx, cancel := context.WithCancel(rs.ctx)
	r.cancel = cancel
	cfg := rs.of
	rs.calls.Go(func() {
		result := rs.call(ctx, cfg, r.address, do)
		rs.mu.Lock()
		defer rs.mu.Unlock()
		if ctx.Err() == nil {
			r.result = result
			rs.driver.Wake()
		}
	})
}

// Claim makes the cloud move the addresses here. With activation, the journal waits for that.
func (rs *Resources) Claim(activation bool) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.all {
		r.events = append(r.events, cloud.Claim{})
	}
	rs.undelivered = rs.undelivered || activation
}

// isDelivered reports whether the cloud delivers all addresses here. The caller holds mu.
func (rs *Resources) isDelivered() bool {
	return !slices.ContainsFunc(rs.all, func(r *resource) bool { return r.isCloud() && !r.state.IsDelivered() })
}

// Hindrances returns why a take would fail on this standby.
func (rs *Resources) Hindrances() (all []problem.Problem) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.all {
		if r.state.Unready != "" && !r.state.Active {
			all = append(all, problem.CloudUnready.With(problem.CloudAddress{Alias: rs.name, Address: r.address, Detail: r.state.Unready}))
		}
	}
	return all
}

// IsBlind reports whether the cloud cannot be asked.
func (rs *Resources) IsBlind() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return slices.ContainsFunc(rs.all, func(r *resource) bool { return r.state.Blind.Count > 0 })
}
