package availability

import (
	"time"

	"murakumo/internal/core/problem"
)

// Reach is what the testers of a service get from its active host. The zero value: there is no tester.
type Reach struct {
	// Succeeds reports that one of them gets the service.
	Succeeds bool
	// FailingSince is when the last of them began to fail, or zero.
	FailingSince time.Time
	// Failure is the problem that their failures have led to, or nil.
	Failure *problem.Problem
}

// Weigh returns the problems of a host, with what client checks show about those of its units, hooks and
// databases. A success ends the doubt about a unit that runs again, and proves that not all clients need one that
// does not run, or the port of a primary: a pooler can use its Unix socket.
func Weigh(problems []problem.Problem, reachOf func(alias string) Reach) (all []problem.Problem) {
	for _, p := range problems {
		switch p.Code {
		case problem.UnitKeepsDying.Code, problem.UnitsUnproven.Code:
			if reachOf(p.Alias).Succeeds {
				continue
			}
		case problem.UnitCheckFails.Code:
			if reachOf(p.Alias).Succeeds { // the check is probably wrong
				p.Clients, p.Severity, p.Explains = problem.Harmless, problem.Warning, nil
			}
		case problem.NotifyFailed.Code:
			failure := reachOf(p.Alias).Failure
			if failure == nil {
				continue
			}
			p.Clients, p.Since = failure.Clients, failure.Since
		case problem.UnitDown.Code:
			if reach := reachOf(p.Alias); reach.Succeeds {
				p.Clients = problem.SomeClients
			} else {
				p.Since = latest(p.Since, reach.FailingSince) // the outage is not older than the last success
			}
		case problem.ShutOut.Code:
			if reach := reachOf(p.Alias); reach.Succeeds {
				p.Clients, p.Explains = problem.SomeClients, problem.ShutOut.Explains // it is not why another tester fails
			} else if p.Harm() == problem.AllClients {
				p.Since = latest(p.Since, reach.FailingSince)
			}
		}
		all = append(all, p)
	}
	return all
}
