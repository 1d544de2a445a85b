package failover

import "time"

// HealthRule defines how the results of a health check change the health.
type HealthRule struct {
	// Interval is the time from the start of one check to the start of the next. A check that
	// takes longer than Timeout has failed.
	Interval, Timeout time.Duration
	// Grace is how long a check may need to end after its Timeout. Meanwhile no further failure counts.
	Grace time.Duration
	// Confirm is the time from the first failure of a healthy service to the next check;
	// 0 is Interval.
	Confirm time.Duration
	// Rise successes in a row make the alias healthy, Fall failures in a row make it
	// unhealthy. Both are at least 1.
	Rise, Fall int
	// Init is the health before the first result. With HealthUnknown, records are inactive
	// until the first result, which decides alone.
	Init Health
	// Follows reports that the check shows the choice of another tool, so that a failure is no fault.
	Follows bool
}

// Lag returns the longest time from the failure of a service until it counts as unhealthy.
func (r HealthRule) Lag() time.Duration {
	return time.Duration(r.Fall) * (r.Interval + r.Timeout + r.Grace)
}

// Health is the health of a service on this node.
type Health uint8

// The states of a health check.
const (
	HealthUnknown Health = iota
	Healthy
	Unhealthy
)

// String returns unknown, healthy or unhealthy.
func (h Health) String() string {
	switch h {
	case Healthy:
		return "healthy"
	case Unhealthy:
		return "unhealthy"
	}
	return "unknown"
}

// HealthState is the state of one health check. The zero value had no result yet.
type HealthState struct {
	Health Health
	// Against counts the results in a row that contradict Health.
	Against int
	// Number is that of the last transition.
	Number uint64
}

// StepHealth takes one result. The effects have all fields of a transition except name and
// address, which the driver adds.
func StepHealth(rule HealthRule, s HealthState, success bool) (HealthState, []Effect) {
	result := Unhealthy
	if success {
		result = Healthy
	}
	switch s.Health {
	case result:
		s.Against = 0
		return s, nil
	case HealthUnknown:
		// Nothing was published before, so nothing has changed.
		s.Health, s.Against = result, 0
		return s, []Effect{{Initial: true, Transition: Transition{
			Kind: KindHealth, Status: result.String(), Previous: HealthUnknown.String(),
			Reason: ReasonStart, Number: s.Number,
		}}}
	}
	s.Against++
	need, reason, what := rule.Fall, ReasonFailover, "failed check"
	if success {
		need, reason, what = rule.Rise, ReasonReturn, "successful check"
	}
	if s.Against < need {
		return s, nil
	}
	previous := s.Health
	s.Health, s.Against = result, 0
	s.Number++
	return s, []Effect{{Transition: Transition{
		Kind: KindHealth, Status: result.String(), Previous: previous.String(),
		Reason: reason, Number: s.Number,
	}, Why: inARow(need, what)}}
}
