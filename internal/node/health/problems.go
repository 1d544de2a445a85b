package health

import (
	"cmp"
	"sync"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
	"murakumo/internal/report/journal"
)

// Problems returns the checks of a configuration that fail, cannot tell, or cannot use their certificate. past returns the latest entries of the journal.
func (c *Checks) Problems(cfg *config.Config, past func() []journal.Entry) (all []problem.Problem) {
	since := sync.OnceValue(func() map[string]time.Time { return failedSince(past()) })
	for _, h := range cfg.Checked() {
		if h.Script != nil {
			if err := check.UnusedRenewal(h.Script); err != nil {
				all = append(all, problem.RenewalUnused.With(problem.AliasDetail{Alias: h.Name, Detail: err.Error()}))
			}
		}
		running := c.Get(h.Name)
		isUnverified := running != nil && running.isUnverified.Load()
		if isUnverified {
			all = append(all, problem.CheckUnverified.With(problem.AliasDetail{Alias: h.Name, Detail: c.Last(h.Name).Error}))
		}
		switch health, _, _ := c.Records.Service(h.Name); {
		case health != failover.Unhealthy:
			if last := c.Last(h.Name); last.Result == "unknown" && !isUnverified {
				all = append(all, problem.CheckUnsure.With(problem.AliasDetail{Alias: h.Name, Detail: last.Error}))
			}
		case h.Rule.Follows:
			all = append(all, problem.NotChosen.With(problem.AliasDetail{Alias: h.Name, Detail: c.Failure(h.Name), Since: c.Worked(h.Name)}))
		case c.Last(h.Name).Primary:
			all = append(all, problem.HasPrimary.With(problem.OfAlias{Alias: h.Name}))
		default:
			failure := problem.AliasDetail{Alias: h.Name, Detail: c.Failure(h.Name), Since: cmp.Or(c.Worked(h.Name), since()[h.Name])}
			row, last := problem.CheckFails, c.Last(h.Name)
			if fault.Lag.In(last.Faults) {
				row = problem.ReadsLag
			} else if last.Result == "good" && h.Rule.Rise > 1 {
				row = problem.CheckRecovers
			} else if h.TTL > 0 {
				row = problem.ReportsFail
			}
			p := row.With(failure).Because(last.Faults)
			if unit, found := c.endedUnit(h.Name); found && last.Error != "" {
				p = p.InUnit(unit.Name)
			}
			all = append(all, p)
		}
	}
	return all
}

// failedSince returns since when services do not work that have not worked since this daemon started. If one worked until the end of an earlier
// daemon, its fault began then.
func failedSince(past []journal.Entry) map[string]time.Time {
	since, works := map[string]time.Time{}, map[string]bool{}
	for _, e := range past {
		switch e.Event {
		case journal.Healthy:
			works[e.Alias] = true
			delete(since, e.Alias)
		case journal.Unhealthy:
			delete(works, e.Alias)
			since[e.Alias] = cmp.Or(since[e.Alias], e.Time)
		case journal.Alive, journal.Stopped:
			for alias := range works {
				since[alias] = e.Time
			}
			clear(works)
		}
	}
	return since
}
