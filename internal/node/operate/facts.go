package operate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// This file collects what this host tells others about itself.

const (
	// unheardAfter is how long heartbeats may stay away.
	unheardAfter = 10 * time.Second
	// answersWithin is how long a host that is heard again may need to hear this one.
	answersWithin = 2 * time.Second
	// takeoversIn is the time in which takeovers are counted.
	takeoversIn = 15 * time.Minute
	// maxProblems and maxSettings bound the facts of a host with many aliases. mrkmctl doctor compares all settings.
	maxProblems, maxSettings = 100, 400
	// maxHarms bounds the problems that harm clients, which come on top: without its problem, a subject seems to be up.
	maxHarms = 500
)

// ownProblems returns what is wrong with this host. It waits for a disk for 0.1 s at most.
func (c *Commands) ownProblems() []problem.Problem {
	targets := c.targets()
	c.raised.Replace(slices.Concat(c.Parts(), c.GoneStatics(), c.networkProblems(), c.diskProblems(), targets.ofListeners(), targets.ofCNAMEs(), c.names.problems(targets),
		c.files.Problems(), c.measuredProblems(), c.dryRuns.Problems(), c.voters.Problems()))
	all := c.raised.Problems()
	words := func(p problem.Problem) problem.Words {
		return p.Words(c.label(cmp.Or(p.Host, c.View().Self())), c.labels(p.Peers))
	}
	c.recurrences.KeepRuns(c.Duties.ServerRuns())
	return append(all, c.recurrences.Update(all, time.Now(), words)...)
}

// CheckProblems returns the health checks that fail.
func (c *Commands) CheckProblems() []problem.Problem {
	past := func() []journal.Entry { return c.Journal.Recent(maxRecent) }
	return c.withStaticHarms(c.Health.Problems(c.Config(), past))
}

// facts returns all that this host knows of itself without measuring.
func (c *Commands) facts() doctor.Facts {
	var r doctor.Report
	c.addFacts(&r)
	if len(r.Settings) > maxSettings {
		r.Settings = nil
	}
	return r.Facts
}

// told returns the problems for which the facts have room. States and readiness follow from harms and effects, so those go first.
func told(own []problem.Problem) []problem.Problem {
	harms := 0
	for _, p := range own {
		if harmsClients(p) {
			harms++
		}
	}
	room := maxProblems + min(harms, maxHarms)
	if len(own) <= room {
		return own
	}
	slices.SortStableFunc(own, func(a, b problem.Problem) int {
		return cmp.Or(cmp.Compare(b.Clients, a.Clients), cmp.Compare(b.Effect, a.Effect), cmp.Compare(b.Severity, a.Severity))
	})
	kept, omitted := problem.Fold(own, room)
	if omitted > 0 {
		kept = append(kept, problem.More.With(problem.Count{Count: omitted}))
	}
	return kept
}

func (c *Commands) addFacts(r *doctor.Report) {
	cfg := c.Config()
	c.retestVoters()
	own := c.ownProblems()
	r.Problems = append([]problem.Problem{}, told(own)...) // never nil: 0.11 would look for them in other fields
	r.Version, r.Settings, r.Foreign, r.Shared = c.Version(), settings(cfg), c.Gossip.Foreign(), c.Gossip.Shared()
	c.Duties.Know(&r.Facts)
	statics := c.checkedStatics()
	r.Resolver, r.Statics = c.servesDNS(), statics[:min(len(statics), maxHarms)]
	r.ResolverOf, r.Addresses = c.dnsAliases(), c.interfaceAddresses()
	occupied := slices.Sorted(maps.Keys(c.occupied()))
	r.Occupied = occupied[:min(len(occupied), maxHarms)]
	r.Checked, r.Unchecked = byCheck(cfg)
	if lasting := c.lasting.Load(); lasting != nil {
		r.Lasting = (*lasting)[:min(len(*lasting), maxHarms)]
	}
	r.Lately = c.sightings.Lately(c.Journal, c.View().Self(), time.Now(), maxProblems)
	if r.Hearing = c.hearing(); c.Listeners != nil {
		r.Listeners = c.Listeners()
	}
	if cfg.Arbiter != nil {
		r.Voters, r.Votes = cfg.Arbiter.Voters, c.Leases.Arbiter != nil && c.Leases.Arbiter.Votes()
	}
	for _, d := range cfg.Duties {
		if d.Preempt > 0 && len(r.Preempting) < maxHarms {
			r.Preempting = append(r.Preempting, d.Name)
		}
		if startsSomething(d) && len(r.Starting) < maxProblems {
			r.Starting = append(r.Starting, d.Name)
		}
	}
	r.StartingNothing = startingNothing(cfg.Duties, r.Listeners)
	for _, h := range cfg.HealthChecks {
		if c.Health.Last(h.Name).Result == "good" && len(r.Passing) < maxProblems {
			r.Passing = append(r.Passing, h.Name)
		}
	}
	for alias, h := range c.State.Holds() {
		hold := doctor.Hold{Kind: h.Kind, Alias: alias, Since: h.Since, Until: h.Until, Why: h.Why}
		if h.Kind == cause.DrainOrder {
			hold.Spared = c.sparedNames(alias, h.Withdrawn)
		}
		r.Holds = append(r.Holds, hold)
	}
	for alias := range c.State.Moves() {
		r.HeldBack = append(r.HeldBack, alias)
	}
	for _, e := range c.Journal.Recent(maxRecent) {
		if l, counts := lossOf(e, time.Now()); counts {
			r.Lost = append(r.Lost, l)
		}
	}
}

// byCheck returns [doctor.Facts.Checked] and [doctor.Facts.Unchecked].
func byCheck(cfg *config.Config) (checked, unchecked []string) {
	hasCheck, hasDuty := map[string]bool{}, map[string]bool{}
	for _, h := range cfg.Checked() {
		hasCheck[h.Name] = true
	}
	for _, d := range cfg.Duties {
		hasDuty[d.Name] = true
	}
	for _, a := range cfg.Aliases {
		switch {
		case hasDuty[a.Name]:
		case hasCheck[a.Name]:
			checked = append(checked, a.Name)
		default:
			unchecked = append(unchecked, a.Name)
		}
	}
	return checked[:min(len(checked), maxProblems)], unchecked[:min(len(unchecked), maxProblems)]
}

// hearing returns [doctor.Facts.Hearing].
func (c *Commands) hearing() map[netip.Addr]bool {
	all, v := map[netip.Addr]bool{}, c.View()
	for m := range v.Members() {
		life, hears := c.Gossip.Life(m.Owner), c.Gossip.Hears(m.Owner)
		if m.Owner != v.Self() && (hears || m.Status == catalog.Dead || !life.Far && !life.Last.IsZero()) {
			all[m.Owner] = hears
		}
	}
	return all
}

// startingNothing returns [doctor.Facts.StartingNothing].
func startingNothing(duties []config.Duty, listeners []doctor.Listener) (all []string) {
	testsListener := map[string]bool{}
	for _, l := range listeners {
		for _, alias := range l.TestedBy {
			testsListener[alias] = true
		}
	}
	for _, d := range duties {
		if testsListener[d.Name] && !startsSomething(d) && len(all) < maxHarms {
			all = append(all, d.Name)
		}
	}
	return all
}

// startsSomething reports whether a server can start, or change its role, when a host takes a service over.
func startsSomething(d config.Duty) bool {
	return len(d.Units) > 0 || len(d.OnActivate) > 0 || d.Database != nil || d.Follows
}

// sparedNames returns [doctor.Hold.Spared] for the drain of an alias, or of all ("").
func (c *Commands) sparedNames(drained string, withdrawn []string) (all []string) {
	names := []string{drained}
	if drained == "" {
		names, _ = c.ownAliases("") // it cannot fail without a name
	}
	hasNoActiveHost := func(e catalog.Entry) bool { return roster.FormOf(e.Record) != roster.Single }
	for _, name := range names {
		own := c.View().Name(name).Of(c.View().Self())
		if slices.ContainsFunc(own, hasNoActiveHost) && !slices.Contains(withdrawn, name) && len(all) < maxHarms {
			all = append(all, name)
		}
	}
	return all
}

// networkProblems returns what gossip and the heartbeats show.
func (c *Commands) networkProblems() []problem.Problem {
	all, v, port := c.reportedDuplicates(), c.View(), c.Config().Gossip.Port
	if why := c.Gossip.Excluded(); why != "" {
		row := problem.Outside
		if len(c.Gossip.Refusing()) > 0 {
			row = problem.KeyRefused
		}
		all = append(all, row.With(problem.Detail{Detail: why}))
	}
	if !c.Simulated {
		if link := machine.LinkProblem(v.Self()); link != "" {
			down := problem.LinkDown.With(problem.Link{Link: link})
			down.Clients = problem.SomeClients // it is the link of the host's own address. Local clients are served
			down.Explains = slices.Concat(down.Explains, problem.OfBackends)
			all = append(all, down)
		}
		if machine.LoopbackIsDown() {
			all = append(all, problem.LoopbackDown.With(problem.None{}))
		}
		all = append(all, c.lostRoutes()...)
	}
	for m := range v.Members() {
		life := c.Gossip.Life(m.Owner)
		isWatched := !life.Far && time.Since(life.Asked) >= unheardAfter
		if m.Owner == v.Self() || !isWatched && m.Status != catalog.Dead {
			continue // its silence means nothing
		}
		lost, sent := c.Gossip.LostHeartbeats(m.Owner)
		switch noRoute := c.routeProblem(m); {
		case noRoute != "":
			all = append(all, problem.NoRoute.With(problem.PathFault{Peer: m.Owner, Port: port, Detail: noRoute}))
		case !isWatched:
		case time.Since(life.Since) < answersWithin: // it is just back, and has not heard this host yet
		case c.isDeaf(m.Owner) && (m.Status == catalog.Alive || m.Status == catalog.Dead):
			all = append(all, problem.Deaf.With(problem.PathFault{Peer: m.Owner, Port: port}))
		case m.Status == catalog.Alive && time.Since(life.Last) > unheardAfter:
			all = append(all, problem.Unheard.With(problem.PathFault{Peer: m.Owner, Port: port}))
		case m.Status == catalog.Alive && lost > 0:
			loss := problem.Loss.With(problem.PathLoss{Peer: m.Owner, Lost: lost, Sent: sent})
			loss.Explains = nil // it can be too small to spoil a measurement
			all = append(all, loss)
		}
	}
	return all
}

// failures are why a host loses a duty although it goes on. One that could not take over has no such entry. Of a host that dies, the next
// active one has the loss.
var failures = []cause.Cause{cause.Unhealthy, cause.Dying, cause.Late, cause.Unreachable, cause.Superseded, cause.Unlinked, cause.LeaseLost, cause.Cut, cause.Stalled, cause.Deaf}

// lossOf returns the loss of a duty, and whether the entry is one that still counts.
func lossOf(e journal.Entry, now time.Time) (l doctor.Loss, counts bool) {
	l = doctor.Loss{Alias: e.Alias, Ago: now.Sub(e.Time).Seconds()}
	if e.Event == journal.Active && e.Cause.Is(cause.Silent) {
		l.Fault, l.Host = doctor.Died, e.Cause.Node
		return l, now.Sub(e.Time) < takeoversIn
	}
	if e.Cause.Is(cause.Unhealthy) || e.Cause.Is(cause.Dying) {
		l.Fault = doctor.Unhealthy
	}
	return l, e.Event == journal.Inactive && slices.ContainsFunc(failures, e.Cause.Is) && now.Sub(e.Time) < takeoversIn
}

// settings returns those that should be the same on all nodes.
func settings(cfg *config.Config) map[string]string {
	all := map[string]string{
		"domain": cfg.Domain, "gossip-node-lifetime": cfg.Gossip.NodeLifetime.String(),
		"gossip-send-interval": cfg.Gossip.SendInterval.String(), "gossip-receive-timeout": cfg.Gossip.ReceiveTimeout.String(),
		"voters": voterNames(cfg.Arbiter),
	}
	for _, a := range cfg.ActivityChecks {
		all[doctor.Form.Of(a.Name)] = "activity-check"
	}
	for _, d := range cfg.Duties {
		all[doctor.Form.Of(d.Name)] = "alias"
		all[doctor.TakeoverAfter.Of(d.Name)] = d.TakeoverAfter.String()
		all[doctor.Exclusive.Of(d.Name)] = strconv.FormatBool(d.Exclusive)
		if len(d.Units) > 0 { // their names may differ between distributions
			all[doctor.Units.Of(d.Name)] = strconv.Itoa(len(d.Units))
			all[doctor.Fence.Of(d.Name)] = map[bool]string{true: "watchdog"}[d.Fence]
		}
		var vips []string
		for _, v := range d.VIPs { // interfaces may differ
			vips = append(vips, v.Prefix.String())
			all[doctor.AliasOfVIP.Of(v.Prefix.Addr().String())] = d.Name
		}
		all[doctor.VIP.Of(d.Name)] = strings.Join(vips, ", ")
		if len(vips) > 0 {
			all[doctor.Cloud.Of(d.Name)] = d.Cloud.String()
		}
	}
	return all
}

// voterNames returns the same text for the same voters, in whatever order. a is nil without an arbiter.
func voterNames(a *config.Arbiter) string {
	if a == nil {
		return ""
	}
	return strings.Trim(fmt.Sprint(slices.SortedFunc(slices.Values(a.Voters), netip.Addr.Compare)), "[]")
}
