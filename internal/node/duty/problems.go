package duty

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/lease"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/hook"
	"murakumo/internal/lib/shell"
)

// This file has what keeps this host from taking or keeping a duty.

// Problems returns those of all duties, and of their virtual IPs.
func (d *Duties) Problems() (all []problem.Problem) {
	all = slices.Concat(d.VIPs.Problems(), d.Routes.Problems())
	if d.foreign.Load() != nil {
		all = append(all, problem.AddressMissing.With(problem.Address{Address: d.Self}))
	}
	for _, v := range d.VIPs.Contested() {
		conflict := problem.Conflict{Alias: v.Alias, Address: v.Address, MAC: v.LinkAddress}
		if v.Alias == "" {
			all = append(all, problem.AddressConflict.With(conflict).At(v.Address))
		} else {
			all = append(all, problem.VIPConflict.With(conflict))
		}
	}
	duties, unreachable := d.single.List(), map[string][]string{} // aliases by the link that they lack
	for name, x := range duties {
		all = append(all, x.problems()...)
		if link := x.network().link; link != "" {
			unreachable[link] = append(unreachable[link], name)
		}
	}
	for link, aliases := range unreachable {
		p := problem.LinkDown.With(problem.Link{Link: link})
		if len(aliases) < len(duties) {
			p.Only = aliases
		}
		all = append(all, p)
	}
	for _, r := range d.rounds.List() {
		all = append(all, r.raised.Problems()...)
	}
	return all
}

// Occupied returns the aliases for whose virtual IPs another machine answers. It is a problem only after some seconds.
func (d *Duties) Occupied() map[string]bool {
	all := map[string]bool{}
	for name, x := range d.single.List() {
		if x.network().holder != "" {
			all[name] = true
		}
	}
	return all
}

// network is what the latest step of a duty knew of its virtual IPs: why clients do not reach them, or those of
// one family, and which machine has them. To ask the kernel again would take a lock that a failover needs.
type network struct{ link, family, holder string }

func (x *Duty) network() network {
	n, _ := x.seen.Load().(network)
	return n
}

func (x *Duty) problems() []problem.Problem {
	if lacksKey := x.keyProblems(); lacksKey != nil { // it does not see the data hosts, so it would draw wrong conclusions
		return lacksKey
	}
	all, cfg, view := x.raised.Problems(), x.cfg.Load(), x.Catalog.View()
	all = append(all, x.resources.Problems()...)
	all = append(all, x.choiceProblems()...)
	all = append(all, x.rankProblems()...)
	all = append(all, x.unreachedProblems()...)
	all = append(all, x.units.Problems()...)
	if awaits := x.takeover.awaited(); awaits.Is(cause.WaitWatchdog) {
		wait := lease.FencedWait(x.Leases.Length, x.Leases.Fence(x.name, 0))
		all = append(all, problem.AwaitsWatchdog.With(problem.Fenced{Alias: x.name, Peer: awaits.Node, Wait: wait}))
	}
	all = append(all, x.addressProblems()...)
	health, duty, _ := x.Records.Service(x.name)
	if why := x.network().family; why != "" && duty != catalog.DutyActive { // on the active host, the address is missing
		all = append(all, problem.FamilyLacking.With(problem.AliasDetail{Alias: x.name, Detail: why}))
	}
	if holder := x.network().holder; holder != "" {
		all = append(all, problem.VIPOccupied.With(problem.AliasDetail{Alias: x.name, Detail: holder}))
	}
	all = append(all, x.sites.Problems()...)
	if hosts := x.Leases.Awaits(x.name); hosts != nil {
		all = append(all, x.awaits(hosts))
	}
	status, since := x.Hooks.Running(failover.KindActivity, x.name)
	hookRuns := status != "" && !cfg.HookStyle.Follows()
	if hookRuns && !x.units.IsWorking() {
		hook := problem.Hook{Alias: x.name, Hook: "on-inactivate", Since: since, Limit: x.Config().HookTimeoutOf(cfg)}
		if status == catalog.DutyActive.String() {
			hook.Hook = "on-activate"
			if cfg.ActivateTimeout < hook.Limit {
				hook.Sooner = fmt.Sprintf(", or after %.1f s if another host can take over", cfg.ActivateTimeout.Seconds())
			}
		}
		all = append(all, problem.HookRuns.With(hook))
	}
	if x.isHeld.Load() && health == failover.Unhealthy && duty == catalog.DutyActive {
		all = append(all, problem.HeldBack.With(problem.OfAlias{Alias: x.name}))
	}
	if x.db != nil {
		all = append(all, x.db.Problems()...)
	}
	if own := view.Name(x.name).Of(x.Self); len(own) > 0 {
		switch c := own[0].Candidate(); {
		case c.Refused:
			all = append(all, problem.NoLease.With(problem.OfAlias{Alias: x.name}))
		case hookRuns && x.failure.Load() == nil: // the hook is late, and may still succeed
		case c.HookFailed():
			all = append(all, *cmp.Or(x.failure.Load(), new(x.takeoverRow().With(problem.AliasDetail{Alias: x.name}))))
		}
	}
	return all
}

// awaits returns that the arbiter gives the lease only to these hosts, which do not respond.
func (x *Duty) awaits(hosts []netip.Addr) problem.Problem {
	var names, addresses []string
	for _, h := range hosts {
		names = append(names, cmp.Or(roster.HostOf(x.Catalog.View(), h, nil).Name, x.State.Name(h), h.String()))
		addresses = append(addresses, h.String())
	}
	command := "release-lease"
	if x.db != nil {
		command = "promote"
	}
	return problem.LeaseAwaits.With(problem.Awaited{
		Alias: x.name, Peers: hosts, Awaited: cmp.Or(strings.Join(names, " or "), "a host that nobody knows any more"),
		Command: shell.Trusted(strings.TrimSpace(fmt.Sprintf("mrkmctl %s %s %s", command, x.name, strings.Join(addresses, ",")))),
	})
}

// takeoverRow returns the row for an attempt to take over that has failed. That of a database can fail because of other hosts.
func (x *Duty) takeoverRow() problem.Typed[problem.AliasDetail] {
	if x.db != nil {
		return problem.PromotionFailed
	}
	return problem.TakeoverFailed
}

// NoteFailure keeps why this host has failed last.
func (x *Duty) NoteFailure(why cause.Cause) {
	row := x.takeoverRow()
	_, duty, _ := x.Records.Service(x.name)
	isRepair := duty == catalog.DutyActive && x.db == nil && !x.cfg.Load().Cloud.IsSet() // a cloud follows a host that is active already
	if isRepair || why.Is(cause.Dying) || why.Is(cause.UnitDies) {
		row = problem.FailedInService
	}
	detail := why.String()
	if isRepair && why.Is(cause.TakeoverFailed) {
		detail = why.Detail
	}
	failure := row.With(problem.AliasDetail{Alias: x.name, Detail: detail, Since: time.Now()})
	x.failure.Store(new(x.units.WithFailedUnit(failure)))
}

// noteHook keeps the failure of a hook, or forgets it.
func (x *Duty) noteHook(r hook.Result) {
	failed := problem.AliasDetail{Alias: x.name}
	if r.Err != nil {
		failed.Detail = r.Err.Error()
	}
	active := r.Hook.Status == catalog.DutyActive.String()
	if active && r.Err != nil {
		x.NoteFailure(cause.ActivateFailed.With(failed.Detail))
	}
	x.raised.Report(active && r.Err != nil && x.cfg.Load().HookStyle.Follows(), problem.NotifyFailed.With(failed))
	counts := x.cfg.Load().HookStyle != config.StyleVRRP // a notify script may end with any status
	x.raised.Report(counts && !active && r.Err != nil, problem.InactivateFails.With(failed))
}

// noteHook keeps the failure of a hook until the next one succeeds.
func (r *round) noteHook(result hook.Result) {
	if result.Err == nil {
		r.raised.Replace(nil)
		return
	}
	row := problem.RoundHookFailed
	if result.Hook.Status == catalog.DutyActive.String() { // the host stays active, and no other one takes over
		row = problem.RoundActivateFailed
	}
	r.raised.Replace([]problem.Problem{row.With(problem.AliasDetail{Alias: result.Hook.Name, Detail: result.Err.Error()})})
}
