package forward

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	// attemptTime is how long one upstream may take before it counts as silent. totalTime is how long all of them may
	// take together. Clients give up after 5 s (resolv.conf(5)); an earlier SERVFAIL lets them try another server.
	attemptTime = 2 * time.Second
	totalTime   = 4 * time.Second

	// probeInterval is the least time between two probes of an upstream that comes last.
	probeInterval = time.Second

	// The bounds of the expected response time, and its value before the first response. Below the minimum, a delay
	// of the scheduler would cause a second query.
	minExpected     = 10 * time.Millisecond
	maxExpected     = time.Second
	initialExpected = 400 * time.Millisecond

	// An upstream is suspect when this many queries have no response, and it has been silent for suspectTime and for
	// three times its expected response time.
	suspectQueries = 3
	suspectTime    = 300 * time.Millisecond

	// An upstream is slow when its expected response time is more than slowTime and more than slowFactor times that
	// of the fastest.
	slowTime   = 200 * time.Millisecond
	slowFactor = 4

	// lateTime is the mean response time above which an upstream does not count as up. People notice it.
	lateTime = time.Second

	// The bounds of the pause between two queries to an upstream when all of a group are down. Clients wait as long after its repair.
	minPause = 500 * time.Millisecond
	maxPause = time.Second
)

// condition is how well an upstream works. Lower ones are queried first.
type condition uint8

const (
	healthy condition = iota
	slow              // much slower than another
	suspect           // has not responded lately
	failed            // did not respond within attemptTime, or refused the connection
	looping           // sends our queries back to us: not used
)

// health is what is known about an upstream. The zero value means that nothing is known. Times are nanoseconds of the
// forwarder's clock.
type health struct {
	// mean and deviation are of the response time, computed as in RFC 6298 §2; 0: there was no response.
	mean, deviation time.Duration
	// last is the response time of the newest query that was answered, and lastSent when that was sent.
	last     time.Duration
	lastSent int64
	// silentSince is when the first query after the last response was sent, 0 for none. unanswered counts these
	// queries.
	silentSince  int64
	unanswered   int
	lastResponse int64
	down         bool  // failed, and logged
	overdue      bool  // it has failed, and each response since was late
	failure      error // of the last query; nil: it got a response that could be read, or none
	lastProbe    int64 // when it was queried only to check it
	// pause is how long it is not queried while all are down, and pausedUntil the end of that.
	pause       time.Duration
	pausedUntil int64
	// loopUntil is how long it is not queried because it sends our queries back.
	loopUntil int64
	// Since the start.
	queries, responses, failures uint64
}

// recordQuery notes that a query was sent.
func (h *health) recordQuery(now int64) {
	h.queries++
	if h.unanswered++; h.silentSince == 0 {
		h.silentSince = now
	}
}

// recordResponse notes the response to a query. It reports whether the upstream was down before.
func (h *health) recordResponse(sent, now int64) (recovered bool) {
	h.responses++
	took := time.Duration(now - sent)
	if sent >= h.lastSent { // otherwise a later query has overtaken it, and says more about the present
		h.last, h.lastSent = took, sent
		h.overdue = took > lateTime && (h.overdue || h.hasFailed(now))
	}
	if h.mean == 0 {
		h.mean, h.deviation = max(took, 1), took/2
	} else {
		h.deviation += ((h.mean - took).Abs() - h.deviation) / 4
		h.mean = max(h.mean+(took-h.mean)/8, 1)
	}
	h.silentSince, h.unanswered, h.lastResponse, h.pause, h.pausedUntil = 0, 0, now, 0, 0
	recovered, h.down, h.failure = h.down, false, nil
	return recovered
}

// recordFailure notes that a query got an error, or no response in time. It reports whether the upstream is down only
// since now. If a later query was answered, only a packet was lost.
func (h *health) recordFailure(sent, now int64) (news bool) {
	h.failures++
	if h.lastResponse > sent || h.down {
		return false
	}
	h.down = true
	h.pause = minPause
	h.pausedUntil = now + int64(h.pause)
	return true
}

// expectedTime returns how long a response usually takes at most.
func (h *health) expectedTime() time.Duration {
	if h.mean == 0 {
		return initialExpected
	}
	return min(max(h.mean+4*h.deviation, minExpected), maxExpected)
}

// silence returns for how long queries have had no response.
func (h *health) silence(now int64) time.Duration {
	if h.silentSince == 0 {
		return 0
	}
	return time.Duration(now - h.silentSince)
}

func (h *health) hasFailed(now int64) bool { return h.down || h.silence(now) >= attemptTime }

// condition returns the condition of the upstream. fastest is the least expected time in its group.
func (h *health) condition(fastest time.Duration, now int64) condition {
	switch {
	case h.loopUntil > now:
		return looping
	case h.hasFailed(now):
		return failed
	case h.unanswered >= suspectQueries && h.silence(now) > max(suspectTime, 3*h.expectedTime()):
		return suspect
	case h.expectedTime() > slowTime && h.expectedTime() > slowFactor*fastest && h.mean != 0:
		return slow
	}
	return healthy
}

// isLate reports whether clients wait for too long. One response in time ends that: without clients, the next one comes a minute later.
func (h *health) isLate() bool { return h.overdue || min(h.mean, h.last) > lateTime }

// startRetry reports whether the upstream may be queried although all of its group are down. If so, the next pause
// begins.
func (h *health) startRetry(now int64) bool {
	if now < h.pausedUntil {
		return false
	}
	h.pause = min(max(2*h.pause, minPause), maxPause)
	h.pausedUntil = now + int64(h.pause)
	return true
}

// group is the upstreams of one suffix, in the order of the configuration. The forwarder's lock guards it.
type group struct {
	suffix    string
	upstreams []*upstream
	// hedgeTokens limit how often a second upstream is queried while the first may still respond. Each query adds
	// hedgeShare of a token.
	hedgeTokens float64
	outcomes    outcomes
	// sharesUpstream reports that one of its upstreams has another suffix, too.
	sharesUpstream bool
	lastControls   int64 // when its upstreams got their latest control queries
	// Of each upstream:
	controls  []control
	lostNames []lostNames
}

const (
	hedgeShare     = 0.1
	maxHedgeTokens = 20
)

// takeHedgeToken reports whether a query may go to another upstream although the last one may still respond.
func (g *group) takeHedgeToken() bool {
	if g.hedgeTokens < 1 {
		return false
	}
	g.hedgeTokens--
	return true
}

// order appends the upstreams to order as a query should try them: by condition, then as configured. It appends those
// that should be probed at the same time to probes. A single upstream is listed twice, because a packet may be lost.
// When all are down, only those are listed whose pause is over; there may be none.
func (g *group) order(order, probes []*upstream, now int64) (_, _ []*upstream) {
	fastest := maxExpected
	for _, u := range g.upstreams {
		if u.health.mean != 0 {
			fastest = min(fastest, u.health.expectedTime())
		}
	}
	best := looping
	for _, u := range g.upstreams {
		if u.condition = u.health.condition(fastest, now); u.condition < looping {
			order = append(order, u)
		}
		best = min(best, u.condition)
	}
	if len(order) == 0 {
		return order, probes
	}
	if best == failed {
		order = slices.DeleteFunc(order, func(u *upstream) bool { return !u.health.startRetry(now) })
		return order, probes
	}
	slices.SortStableFunc(order, func(a, b *upstream) int { return cmp.Compare(a.condition, b.condition) })
	// An upstream that comes last gets no queries while the others respond. But there is a reason why the
	// configuration has it first: perhaps it alone knows the internal names. So it is probed.
	for _, u := range order[1:] {
		if u.condition > order[0].condition && now-u.health.lastProbe >= int64(probeInterval) {
			u.health.lastProbe = now
			probes = append(probes, u)
		}
	}
	if len(order) == 1 {
		order = append(order, order[0])
	}
	return order, probes
}

func timeoutError(limit time.Duration) error {
	return fmt.Errorf("no response within %v", limit)
}
