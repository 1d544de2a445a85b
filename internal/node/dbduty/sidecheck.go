package dbduty

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/rules"
	"murakumo/internal/lib/task"
)

// This file runs the check beside a database, such as that of a pool on the same host.
// [rules.SideCheck] decides what follows from its results.

// sideChecker runs that check, and shares its state with readers.
type sideChecker struct {
	*dbBase
	mu    sync.Mutex
	state rules.SideCheck
	// unverified is why the latest run could not verify a certificate, or "".
	unverified string
}

// SideCheck returns the state of the check beside the database.
func (db *Database) SideCheck() rules.SideCheck { return db.sideCheck.current() }

// RecordMove records the end of a move that the check has ordered. With an error, the primary stays.
func (db *Database) RecordMove(err error) {
	db.sideCheck.update(func(state *rules.SideCheck) {
		if err != nil {
			state.MoveError = err.Error()
		} else {
			state.RecordMove(time.Now())
		}
	})
}

func (c *sideChecker) current() rules.SideCheck {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

func (c *sideChecker) update(change func(*rules.SideCheck)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.state)
}

// run runs the check until ctx is done. It begins again with each role, and when a reload changes it.
func (c *sideChecker) run(ctx context.Context) {
	running := "" // identifies the check and the role
	stop := func() {}
	defer func() { stop() }()
	for {
		cfg, s := c.Config().Beside(c.name), c.runner.State()
		wanted := ""
		if cfg != nil {
			wanted = fmt.Sprint(cfg.Script, cfg.Rule, s.Phase == rules.Primary, s.Lease.Token)
		}
		if wanted != running {
			stop()
			c.update(func(state *rules.SideCheck) { *state, c.unverified = state.ForRole(s.Phase), "" })
			running = wanted
			stop = c.start(ctx, cfg)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

// start starts a check, unless cfg is nil, and returns the function that stops it.
func (c *sideChecker) start(ctx context.Context, cfg *config.HealthCheck) (stop func()) {
	if cfg == nil {
		return func() {}
	}
	probe := check.Repeated(c.Probe(*cfg))
	rule := cfg.Rule
	rule.Init = failover.Healthy // one failure is not enough
	driver := failover.NewHealthDriver(failover.HealthDriver{
		Name:    "check beside " + c.name,
		Rule:    rule,
		Addr:    func() netip.Addr { return c.Self },
		Shell:   failover.Shell{Log: c.Log, Act: func(failover.Transition, string) {}},
		Check:   func(ctx context.Context) error { return c.recordResult(ctx, probe(ctx)) },
		Publish: c.recordHealth,
	})
	checking := task.Start(ctx, driver.Run)
	return func() { checking.End() }
}

// recordResult records the result of one probe, and returns it as the health driver expects it.
func (c *sideChecker) recordResult(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return err // the result belongs to an earlier role
	}
	c.update(func(*rules.SideCheck) { c.unverified = check.UnverifiedText(err) })
	switch {
	case errors.Is(err, check.ErrUnknown):
		return failover.Unknown{Err: err, Unverified: errors.Is(err, check.ErrUnverified)}
	case err == nil:
		c.update(func(state *rules.SideCheck) { state.Passed = true })
	default:
		c.update(func(state *rules.SideCheck) { state.Error = err.Error() })
	}
	return err
}

func (c *sideChecker) recordHealth(h failover.Health) {
	c.update(func(state *rules.SideCheck) {
		state.MoveError = ""
		state.FailingSince = time.Time{}
		if h == failover.Unhealthy {
			state.FailingSince = time.Now()
		}
	})
}

// problems returns a problem if the check fails, or cannot verify a certificate.
func (c *sideChecker) problems() []problem.Problem {
	c.mu.Lock()
	state, unverified := c.state, c.unverified
	c.mu.Unlock()
	failure := problem.AliasDetail{Alias: c.name, Detail: state.Error, Since: state.FailingSince}
	switch {
	case !state.IsFailing() && unverified != "":
		return []problem.Problem{problem.CheckUnverified.With(problem.AliasDetail{Alias: c.name, Detail: unverified})}
	case !state.IsFailing():
		return nil
	case !state.Primary:
		return []problem.Problem{dbreport.ReplicaCheck.With(failure)}
	case state.MoveError != "":
		failure.Detail += "; the primary stays: " + state.MoveError
	}
	return []problem.Problem{dbreport.PrimaryCheck.With(failure)}
}
