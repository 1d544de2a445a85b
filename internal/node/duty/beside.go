package duty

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
//
// Its result is no part of the health of the alias: it ends no primary and keeps no host from taking over. It can only order a planned
// move. A check that needs the local server to be the primary fails on all replicas, so a failure there proves nothing.

const (
	// besidePatience is how long a pool may need to reach a new primary. PgBouncer tries again after 15 s by default.
	besidePatience = 20 * time.Second
	// besidePause is the least time between two moves that one host orders. A check that fails under load would follow the clients,
	// so each further move doubles it, up to besideLongest.
	besidePause, besideLongest = time.Minute, time.Hour
)

// Beside is what the check has shown since this host has its present role.
type Beside struct {
	Primary bool // that role
	// Passed reports that it has succeeded once. Failing is since when it counts as failed, and Error why; zero: it does not.
	Passed  bool
	Failing time.Time
	Error   string
	// Moved is when it moved the primary away last, Pause how long it does not do so again, and Stays why the last attempt did not.
	Moved time.Time
	Pause time.Duration
	Stays string
}

// result returns the state of the check as other hosts get it.
func (b Beside) result() dbreport.CheckResult {
	switch {
	case !b.Failing.IsZero():
		return dbreport.CheckBad
	case b.Passed:
		return dbreport.CheckGood
	}
	return ""
}

// Moves reports whether the check moves the primary to a host whose own check has a result.
//
// A host whose check succeeds is better. Any other one is only worth a try if the check has worked on this primary, and has then
// failed for long. So a check that works nowhere moves nothing, and one that breaks everywhere moves the primary once.
func (b Beside) Moves(now time.Time, to dbreport.CheckResult) bool {
	if b.Failing.IsZero() || now.Sub(b.Moved) < b.Pause {
		return false
	}
	lasts := now.Sub(b.Failing) >= besidePatience
	if to == dbreport.CheckGood {
		return b.Passed || lasts
	}
	return b.Passed && lasts
}

// noteMove notes a move. After a calm time, the pause is short again.
func (b *Beside) noteMove(now time.Time) {
	if b.Pause = min(2*b.Pause, besideLongest); now.Sub(b.Moved) >= 2*besideLongest {
		b.Pause = besidePause
	}
	b.Moved = now
}

// beside is a Beside that the check and its readers share.
type beside struct {
	mu sync.Mutex
	Beside
}

func (b *beside) change(do func(*Beside)) Beside {
	b.mu.Lock()
	defer b.mu.Unlock()
	do(&b.Beside)
	return b.Beside
}

// Beside returns the state of the check beside the database.
func (r *Database) Beside() Beside { return r.beside.change(func(*Beside) {}) }

// NoteMove notes the end of a move that the check has ordered; with an error, the primary stays.
func (r *Database) NoteMove(err error) {
	r.beside.change(func(b *Beside) {
		if err != nil {
			b.Stays = err.Error()
		} else {
			b.noteMove(time.Now())
		}
	})
}

// checkBeside runs the check until ctx is done. It begins again with each role, and when a reload changes it.
func (r *Database) checkBeside(ctx context.Context) {
	running, end := "", func() {}
	defer func() { end() }()
	for {
		cfg, wanted := r.Config().Beside(r.name), ""
		s := r.runner.State()
		primary := s.Phase == rules.Primary
		if cfg != nil {
			wanted = fmt.Sprint(cfg.Script, cfg.Rule, primary, s.Lease.Token)
		}
		if wanted != running {
			end()
			r.beside.change(func(b *Beside) { *b = Beside{Primary: primary, Moved: b.Moved, Pause: b.Pause} })
			if running, end = wanted, func() {}; cfg != nil {
				checking := task.Start(ctx, r.besideDriver(*cfg).Run)
				end = func() { checking.End() }
			}
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
	}
}

func (r *Database) besideDriver(cfg config.HealthCheck) *failover.HealthDriver {
	probe := check.Repeated(r.Probe(cfg))
	cfg.Rule.Init = failover.Healthy // one failure is not enough
	return failover.NewHealthDriver(failover.HealthDriver{
		Name: "check beside " + r.name, Rule: cfg.Rule, Addr: func() netip.Addr { return r.Self },
		Shell: failover.Shell{Log: r.Log, Act: func(failover.Transition, string) {}},
		Check: func(ctx context.Context) error {
			err := probe(ctx)
			switch {
			case errors.Is(ctx.Err(), context.Canceled): // the result is of an earlier role
			case errors.Is(err, check.ErrUnknown):
				return failover.Unknown{Err: err}
			case err == nil:
				r.beside.change(func(b *Beside) { b.Passed = true })
			default:
				r.beside.change(func(b *Beside) { b.Error = err.Error() })
			}
			return err
		},
		Publish: func(h failover.Health) {
			r.beside.change(func(b *Beside) {
				if b.Failing, b.Stays = (time.Time{}), ""; h == failover.Unhealthy {
					b.Failing = time.Now()
				}
			})
		},
	})
}

// problems returns that the check fails.
func (b Beside) problems(alias string) []problem.Problem {
	failure := problem.AliasDetail{Alias: alias, Detail: b.Error, Since: b.Failing}
	switch {
	case b.Failing.IsZero():
		return nil
	case !b.Primary:
		return []problem.Problem{dbreport.ReplicaCheck.With(failure)}
	case b.Stays != "":
		failure.Detail += "; the primary stays: " + b.Stays
	}
	return []problem.Problem{dbreport.PrimaryCheck.With(failure)}
}
