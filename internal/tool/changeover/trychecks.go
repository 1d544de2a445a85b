package changeover

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"strings"
	"time"

	checks "murakumo/internal/check"
	"murakumo/internal/check/expr"
	"murakumo/internal/config"
	"murakumo/internal/config/setup/keepalived"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/node/health"
	"murakumo/internal/tool/ownunit"
)

// TryChecks returns an error if a check would decide in another way than under the running
// keepalived. from is the keepalived.conf, and path the configuration that was made from it.
func TryChecks(ctx context.Context, from, path string, opts config.Options, out io.Writer) error {
	from, err := filepath.Abs(from)
	if err != nil {
		return err
	}
	file, err := Read(ctx, from)
	if err != nil {
		return err
	}
	if file.process == 0 {
		fmt.Fprintln(out, "keepalived does not run here, so there is nothing to compare the checks with.")
		return nil
	}
	cfg, err := config.Load(path, opts)
	if err != nil {
		return err
	}
	trials := trialsOf(cfg)
	if len(trials) == 0 {
		return nil
	}
	tr := keepalived.Translate(file.statements, file.onHost(ThisHost(nil)))
	var dump *keepalived.Dump
	if tr.HasInstances() {
		if dump, err = file.dump(); err != nil {
			fmt.Fprintf(out, "The results of keepalived are not known, so each check has to pass: %v\n", err)
		}
	}
	run := runTrials
	if path == config.DefaultPath && ownunit.HasSystemd() && ownunit.Exists(ctx) {
		run = runTrialsInUnit
	}
	failures, err := run(ctx, trials)
	if err != nil {
		return fmt.Errorf("keepalived goes on, because the checks could not be tried: %w", err)
	}
	if found := differences(trials, failures, tr.Results(dump)); found != nil {
		return fmt.Errorf("keepalived goes on, because the checks would decide in another way:\n\n%s\n\n"+
			"Correct the script, or the check in %s. If the service has just changed, run the same commands again. "+
			"If the difference is right, run them without try-checks", strings.Join(found, "\n"), path)
	}
	fmt.Fprintf(out, "No check differs from keepalived (%d tried).\n", len(trials))
	return nil
}

// trial is one run of a check.
type trial struct {
	name   string // of the alias or listener
	script *expr.Script
	run    checks.Probe // it has its timeout
}

// trialsOf returns each line of the checks and rank checks of the aliases with one active host, because a line that fails must not
// hide the next one. A listener has one trial for all its backends.
func trialsOf(cfg *config.Config) (all []trial) {
	table := catalog.New(catalog.Options{Self: cfg.Host.Addrs[0]})
	probeOf := health.Probes(table.View, func() *config.Config { return cfg })
	add := func(name string, script *expr.Script, rule failover.HealthRule) {
		for _, line := range script.Lines() {
			all = append(all, trial{name, line, within(rule.Timeout, probeOf(config.HealthCheck{Name: name, Script: line, Rule: rule}))})
		}
	}
	for _, h := range cfg.HealthChecks {
		if h.Script != nil && cfg.Duty(h.Name) != nil {
			add(h.Name, h.Script, h.Rule)
		}
	}
	for _, d := range cfg.Duties {
		for _, c := range d.RankChecks {
			add(d.Name, c.Script, c.Rule)
		}
	}
	for _, p := range cfg.Proxies {
		if p.Check != nil {
			all = append(all, trial{p.Name, p.Check, onAnyBackend(p, cfg.Environment())})
		}
	}
	return all
}

func within(timeout time.Duration, probe checks.Probe) checks.Probe {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return probe(ctx)
	}
}

// onAnyBackend returns a probe that fails if the check of a listener fails for each backend with an address.
func onAnyBackend(p config.Proxy, env []string) checks.Probe {
	return func(ctx context.Context) (failure error) {
		for _, b := range p.Backends {
			at, err := netip.ParseAddrPort(b.HostPort())
			if err != nil {
				continue
			}
			if err = within(p.CheckTimeout, checks.CompileAt(p.Check, at, env...))(ctx); err == nil {
				return nil
			}
			failure = fmt.Errorf("no backend passes, such as %v: %w", at, err)
		}
		return failure
	}
}

// runTrials runs the checks in this process. It returns why each has failed, "" for one that has passed.
func runTrials(ctx context.Context, trials []trial) (failures []string, _ error) {
	for _, t := range trials {
		failure := ""
		if err := t.run(ctx); err != nil {
			failure = err.Error()
		}
		failures = append(failures, failure)
	}
	return failures, ctx.Err()
}

// differences returns a line for each check whose result is not that of keepalived. One that keepalived has no result for has to pass.
func differences(trials []trial, failures []string, expected map[string]keepalived.Result) (all []string) {
	for i, t := range trials {
		switch result, failure := expected[t.script.String()], failures[i]; {
		case failure == "" && result == keepalived.Failed:
			all = append(all, fmt.Sprintf("%s: fails under keepalived, and passes here: %v", t.name, t.script.LogValue()))
		case failure != "" && result == keepalived.Passed:
			all = append(all, fmt.Sprintf("%s: passes under keepalived, and fails here: %s", t.name, failure))
		case failure != "" && result == keepalived.Unknown:
			all = append(all, fmt.Sprintf("%s: fails here, and no result of keepalived is known: %s", t.name, failure))
		}
	}
	return all
}
