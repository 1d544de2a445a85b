package machine

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/lib/program"
)

// hookProblems returns the programs of aliases that cannot run, or that another user can change.
func hookProblems(cfg *config.Config) (all []problem.Problem) {
	type verdict struct{ start, use error }
	known := map[string]verdict{} // many aliases have the same hook
	examine := func(alias, hook string, command []string, takeoverNeeds bool) {
		key := strings.Join(command, "\x00")
		v, seen := known[key]
		if !seen && len(command) > 0 {
			v = verdict{program.CanStart(command), program.Examine(command)}
			known[key] = v
		}
		switch {
		case v.start != nil && takeoverNeeds:
			all = append(all, problem.NoActivate.With(problem.Hook{Alias: alias, Hook: hook, Detail: v.start.Error()}))
		case v.use != nil:
			all = append(all, problem.NoProgram.With(problem.Hook{Alias: alias, Hook: hook, Detail: v.use.Error()}))
		}
	}
	for _, d := range cfg.Duties {
		examine(d.Name, "on-activate", d.OnActivate, !d.HookStyle.Follows())
		examine(d.Name, "on-inactivate", d.OnInactivate, false)
		examine(d.Name, "on-fault", d.OnFault, false)
		examine(d.Name, "on-shutdown", d.OnShutdown, false)
		examine(d.Name, "verify", d.Verify, false)
		examine(d.Name, "cloud", d.Cloud.Command, false)
	}
	for _, a := range cfg.ActivityChecks { // their rounds go on without the hook
		examine(a.Name, "on-activate", a.OnActivate, false)
		examine(a.Name, "on-inactivate", a.OnInactivate, false)
	}
	return all
}

// keepalivedProblems returns the checks and hooks that stop keepalived. With keepalived, that moved
// the address. Hooks that also start it are fine: they run it on the active host, such as for IPVS.
func keepalivedProblems(cfg *config.Config) (all []problem.Problem) {
	known := map[string][]program.Mention{} // many aliases have the same hook
	find := func(use program.Use, command []string) (program.Mention, bool) {
		key := strings.Join(command, "\x00")
		if _, seen := known[key]; !seen {
			known[key] = program.Mentions("keepalived", program.Scripts(command))
		}
		return program.First(known[key], use)
	}
	examine := func(alias, hook string, command []string) {
		if m, ok := find(program.Stops, command); ok {
			all = append(all, problem.StopsKeepalived.With(problem.Hook{Alias: alias, Hook: hook, Detail: "see " + m.Place()}))
		}
	}
	for _, h := range cfg.HealthChecks {
		if h.Script != nil {
			for _, p := range h.Script.Programs() {
				examine(h.Name, "the check", p.Argv)
			}
		}
	}
	for _, d := range cfg.Duties {
		if _, starts := find(program.Starts, d.OnActivate); !starts {
			examine(d.Name, "on-activate", d.OnActivate)
			examine(d.Name, "on-inactivate", d.OnInactivate)
			examine(d.Name, "on-fault", d.OnFault)
		}
		for _, c := range d.RankChecks {
			for _, p := range c.Script.Programs() {
				examine(d.Name, "a rank check", p.Argv)
			}
		}
		if d.UnitCheck != nil {
			for _, p := range d.UnitCheck.Programs() {
				examine(d.Name, "unit-check", p.Argv)
			}
		}
		examine(d.Name, "verify", d.Verify)
	}
	return all
}

// cloudPatience is how long a few requests to EC2 may take.
const cloudPatience = 6 * time.Second

// DryRuns returns the hooks that lack a permission in EC2. murakumo-ec2 --dry-run finds that out.
func DryRuns(ctx context.Context, cfg *config.Config) (all []problem.Problem) {
	hooks := map[string][]string{}
	for _, d := range cfg.Duties {
		hooks[d.Name] = d.OnActivate
	}
	for _, a := range cfg.ActivityChecks {
		hooks[a.Name] = a.OnActivate
	}
	ctx, cancel := context.WithTimeout(ctx, cloudPatience)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(hooks)) {
		command := hooks[name]
		if len(command) == 0 || filepath.Base(command[0]) != "murakumo-ec2" {
			continue
		}
		path, err := program.Find(command[0])
		if err != nil {
			continue // see hookProblems
		}
		if err := check.Command(slices.Concat([]string{path}, command[1:], []string{"--dry-run"}))(ctx); err != nil {
			all = append(all, problem.DryRunFails.With(problem.Hook{Alias: name, Hook: "on-activate", Detail: err.Error()}))
		}
	}
	return all
}
