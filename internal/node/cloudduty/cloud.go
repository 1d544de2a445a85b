package cloudduty

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/cloud"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/hook"
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
)

// This file runs verify and the program of a cloud, and tells others about the results.

// Program runs a command to its end, and returns its output.
type Program func(ctx context.Context, command []string) (output string, err error)

const (
	// maxTests is how many standbys of this host test a cloud at a time. It spreads the tests of a
	// start with many aliases. Readings and takes never wait.
	maxTests = 2
	// testPatience is how long somebody waits for a test of the cloud.
	testPatience = 6 * time.Second
)

// call carries out a call of package cloud, and returns its result.
func (rs *Resources) call(ctx context.Context, cfg *config.Duty, address netip.Addr, do cloud.Do) cloud.Event {
	env := rs.clouds.Config().Environment()
	if !address.IsValid() {
		return rs.run(ctx, rs.clouds.Config().HookTimeoutOf(cfg), cfg.Verify, func(ctx context.Context, command []string) (string, error) {
			return check.Output(ctx, command, append(env, cloud.VerifyVariable+"=1"))
		}).AsVerify(cfg.VerifySees)
	}
	verb := func(limit time.Duration) cloud.Exit {
		command := slices.Concat(cfg.Cloud.Command, []string{do.String(), address.String()})
		return rs.run(ctx, limit, command, func(ctx context.Context, command []string) (string, error) {
			return hook.Output(ctx, env, command)
		})
	}
	switch do {
	case cloud.Where:
		return verb(cloud.WhereLimit).AsWhere()
	case cloud.Take:
		rs.clouds.Log.Info("asking the cloud for the address", "alias", rs.name, "address", address)
		return verb(cloud.TakeLimit).AsTake()
	case cloud.Ready:
		select {
		case rs.clouds.tests <- struct{}{}:
			defer func() { <-rs.clouds.tests }()
			return verb(cloud.ReadyLimit).AsReady()
		case <-ctx.Done():
			return nil
		}
	}
	return cloud.Polled{Ready: rs.poll(ctx)}
}

// run runs a command with a time limit.
func (rs *Resources) run(ctx context.Context, limit time.Duration, command []string, program Program) cloud.Exit {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errors.New("no result after "+limit.String()))
	defer cancel()
	if rs.clouds.Program != nil {
		program = rs.clouds.Program
	}
	output, err := program(ctx, command)
	e := cloud.Exit{Output: terminal.Printable(strings.ToValidUTF8(output, ""))}
	if err == nil {
		return e
	}
	e.Status, e.Error, e.TimedOut = -1, err.Error(), ctx.Err() != nil
	var exited interface{ ExitCode() int }
	if errors.As(err, &exited) && !e.TimedOut {
		e.Status = cmp.Or(exited.ExitCode(), -1)
	}
	return e
}

// poll reports whether a standby proves that it could take the addresses.
func (rs *Resources) poll(ctx context.Context) bool {
	var ready atomic.Bool
	var asking sync.WaitGroup
	standbys := roster.ServiceOf(rs.clouds.Catalog.View(), rs.name, nil).Select(func(c roster.Candidate) bool {
		return !c.Own && c.IsAlive() && c.Readiness == roster.Ready
	})
	for _, c := range standbys[:min(len(standbys), rs.clouds.Nearest)] {
		asking.Go(func() {
			if r := rs.clouds.AskCloud(ctx, c.Address, CloudArgs{Alias: rs.name, Test: true}); r != nil && r.Doubt == "" {
				ready.Store(true)
			}
		})
	}
	asking.Wait()
	return ready.Load()
}

// CloudArgs select the alias of a [CloudReport]. With Test, the host asks the cloud first.
type CloudArgs struct {
	Alias string `json:"alias"`
	Test  bool   `json:"test,omitempty"`
}

// CloudReport is what a host knows of the cloud of an alias.
type CloudReport struct {
	// Delivered reports that the host is active, and that the cloud delivers all addresses to it.
	Delivered bool `json:"delivered,omitempty"`
	// Released reports that the host is not active.
	Released bool `json:"released,omitempty"`
	// Doubt is why the cloud would not move them there, or has not; "": nothing is known against it.
	Doubt string `json:"doubt,omitempty"`
}

// AskCloud returns the report of a host. It is nil if the alias has no cloud there, or if it does not respond.
func (c *Clouds) AskCloud(ctx context.Context, host netip.Addr, args CloudArgs) *CloudReport {
	ctx, cancel := context.WithTimeout(ctx, testPatience+2*time.Second)
	defer cancel()
	report, err := cloudRequest.Ask(ctx, c.Peers, host, args)
	if err != nil {
		return nil
	}
	return report
}

func (c *Clouds) handleCloud(ctx context.Context, _ netip.Addr, args CloudArgs) *CloudReport {
	rs := c.byAlias.Get(args.Alias)
	if rs == nil || !rs.duty.Settings().Cloud.IsSet() {
		return nil
	}
	var report CloudReport
	if args.Test && !rs.testCloud(ctx) {
		report.Doubt = "the cloud has not responded within " + testPatience.String()
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, r := range rs.all {
		if r.isCloud() {
			report.Doubt = cmp.Or(r.state.Failed.Detail, r.state.Blind.Detail, r.state.Unready, report.Doubt)
			report.Released = !r.state.Active
		}
	}
	report.Delivered = rs.isDelivered()
	return &report
}

// IsDelivered reports whether the cloud of an alias, if it has one, delivers all addresses to this host.
func (c *Clouds) IsDelivered(alias string) bool {
	rs := c.byAlias.Get(alias)
	if rs == nil {
		return false
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.isDelivered()
}

// TestClouds asks the clouds of all aliases now, and waits for the results for testPatience at most.
func (c *Clouds) TestClouds(ctx context.Context) {
	var testing sync.WaitGroup
	for _, rs := range c.byAlias.List() {
		if rs.duty.Settings().Cloud.IsSet() {
			testing.Go(func() { rs.testCloud(ctx) })
		}
	}
	testing.Wait()
}

// testCloud asks the cloud now, and reports whether that has ended in time.
func (rs *Resources) testCloud(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, testPatience)
	defer cancel()
	var all []chan struct{}
	rs.mu.Lock()
	for _, r := range rs.all {
		if r.isCloud() {
			done := make(chan struct{})
			all, r.waiting, r.events = append(all, done), append(r.waiting, done), append(r.events, cloud.Look{})
		}
	}
	rs.mu.Unlock()
	rs.driver.Wake()
	for _, done := range all {
		select {
		case <-done:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// logResource logs what has changed about a resource.
func (rs *Resources) logResource(r *resource, before cloud.State) {
	s := r.state
	if s == before {
		return
	}
	log := rs.clouds.Log.With("alias", rs.name)
	if r.isCloud() {
		log = log.With("address", r.address)
	}
	if ends := s.Repairs.PauseEnds; s.Left && ends.After(before.Repairs.PauseEnds) {
		log.Warn("the repair was undone while a candidate is silent; the next one waits", "until", ends.Round(time.Second), "error", s.Gone.Detail, "problem", problem.LeftToSilent.Code)
	} else if s.Left && !before.Left {
		log.Warn("another host may have taken over; taking nothing back until all candidates are heard", "error", s.Gone.Detail, "problem", problem.LeftToSilent.Code)
	}
	switch blind := s.IsBlind() && !before.IsBlind(); {
	case blind && r.isCloud():
		log.Warn("could not ask the cloud; no failover is possible", "error", s.Blind.Detail, "problem", problem.CloudSilent.Code)
	case blind:
		log.Warn("verify has no result; nothing is changed", "error", s.Blind.Detail, "problem", problem.VerifyUnknown.Code)
	}
	if !r.isCloud() {
		return
	}
	if before.IsBlind() && s.Blind.Count == 0 {
		log.Info("the cloud responds again")
	}
	if s.Failed.Count > before.Failed.Count && s.Failed.Detail != before.Failed.Detail {
		log.Warn("the cloud has not moved the address; trying again", "error", s.Failed.Detail, "problem", problem.Undelivered.Code)
	}
	if s.Gone.Count > 0 && before.IsDelivered() {
		log.Warn("the cloud no longer delivers the address to this host", "error", s.Gone.Detail, "problem", problem.Undelivered.Code)
	}
	if s.IsDelivered() && !before.IsDelivered() {
		log.Info("the cloud delivers the address to this host")
	}
	if s.Unready != "" && before.Unready == "" {
		log.Warn("this host could not take the address in the cloud", "error", s.Unready, "problem", problem.CloudUnready.Code)
	}
}

// undeliveredProblem returns that the cloud does not deliver an address. Nobody has to wait for a move
// that has failed. The caller holds mu.
func (rs *Resources) undeliveredProblem(address problem.CloudAddress, s cloud.State) problem.Problem {
	p := problem.Undelivered.With(address)
	if s.Failed.Count > 0 {
		p.After = 0
	}
	if slices.ContainsFunc(rs.all, func(r *resource) bool { return r.isCloud() && r.state.IsDelivered() }) {
		p.Clients = problem.SomeClients
	}
	return p
}

// Problems returns what is wrong with the resources.
func (rs *Resources) Problems() (all []problem.Problem) {
	alias := rs.name
	rs.mu.Lock()
	defer rs.mu.Unlock()
	of := func(s cloud.Series) problem.AliasDetail {
		return problem.AliasDetail{Alias: alias, Detail: s.Detail, Since: s.Since}
	}
	for _, r := range rs.all {
		s := r.state
		switch {
		case !s.IsBlind():
		case r.isCloud():
			all = append(all, problem.CloudSilent.With(problem.CloudFailure{Detail: s.Blind.Detail, Since: s.Blind.Since}))
		default:
			all = append(all, problem.VerifyUnknown.With(of(s.Blind)))
		}
		address := problem.CloudAddress{Alias: alias, Address: r.address, Detail: s.Unready}
		switch {
		case s.Left && time.Now().Before(s.Repairs.PauseEnds):
			s.Gone.Detail = fmt.Sprintf("the last repair was undone, so on-activate waits until %s: %s", s.Repairs.PauseEnds.Format("15:04:05 MST"), s.Gone.Detail)
			all = append(all, problem.LeftToSilent.With(of(s.Gone)))
		case s.Left:
			all = append(all, problem.LeftToSilent.With(of(s.Gone)))
		case !r.isCloud() && s.Gone.Count > 1:
			all = append(all, problem.VerifyFails.With(of(s.Gone)))
		case r.isCloud() && !s.Gone.Since.IsZero():
			address.Detail, address.Since = cmp.Or(s.Failed.Detail, s.Gone.Detail, "the move has not ended"), s.Gone.Since
			address.Program = shell.Trusted(strings.TrimSpace(string(shell.Word(rs.of.Cloud.Command[0])) + " " + rs.of.Cloud.Name)) // arguments can be secret
			all = append(all, rs.undeliveredProblem(address, s))
		case s.Unready != "" && !s.Active:
			all = append(all, problem.CloudUnready.With(address))
		}
	}
	return all
}
