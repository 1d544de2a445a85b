package availability

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file decides whether a service moves because clients do not reach its active host, and to which standbys.
//
// No host counts the moves. Each one that the service has left publishes [catalog.Candidate.Tried] for an hour, also after a
// restart. In that time it does not get the service this way, so these moves cannot circle. If the service returns in another way,
// as by a failover, the host gives it up again only while no test has passed there: that undoes a return which has failed.

// RoundLasts is how long [catalog.Candidate.Tried] holds.
const RoundLasts = time.Hour

// How long a host keeps a service that no test has reached there yet: behind a firewall, and if its server may still be starting.
const firewallGrace, startGrace = 5 * time.Second, 30 * time.Second

// ShowsSharedFault reports whether the hosts that an outage has left were not its cause. failedFor is how long tests had
// failed at the host at which it has ended. A short time can be the start of its server.
func ShowsSharedFault(failedFor time.Duration) bool { return failedFor >= startGrace }

// Tenure is what the active host knows besides the tests.
type Tenure struct {
	// MayMove is the key move-when-unreached.
	MayMove bool
	// Lasts is how long it has been tested, and WasReached reports that a test has passed in that time.
	Lasts      time.Duration
	WasReached bool
	// CheckLag is how long its health check may take to find a failed server. That check, and the rules for units, go first.
	CheckLag time.Duration
	// StartsUnits reports that it is starting its units again.
	StartsUnits bool
	// IsRoundOver reports that an earlier plan in this outage had that.
	IsRoundOver bool
}

// Move is the plan for a service that is down. The zero value: it is too early to say.
type Move struct {
	// Targets are the standbys to try, the best first.
	Targets []netip.Addr
	// Stays is why there is none.
	Stays problem.Faults
	// IsRoundOver reports that all standbys have been tried. The end of their hour then begins no second round for the same outage.
	IsRoundOver bool
}

// Why a service stays although its file and the operators allow a move.
const (
	roundIsOver = "it has had its round of moves for this hour"
	noneIsReady = "no standby is ready"
	oneTester   = "only one host tests it, and that one may be cut off itself"
)

func stays(why string) Move { return Move{Stays: problem.NotMoved.With(problem.Obstacle{Why: why})} }

// whyNoMove returns why the daemon may not move a service, or "". mayMove is the key move-when-unreached.
func whyNoMove(s roster.Service, mayMove bool) string {
	isHeld := func(n roster.Candidate) bool { return n.IsAlive() && (n.Frozen || n.Paused) }
	switch {
	case s.Follows():
		return "it follows another tool"
	case !mayMove:
		return "move-when-unreached is off"
	case slices.ContainsFunc(s.Candidates, isHeld):
		return "it is frozen or paused"
	}
	return ""
}

// PlanMove returns the plan of the active host.
func (c ClientCheck) PlanMove(s roster.Service, t Tenure, now time.Time) Move {
	tests, isProven := c.witnesses()
	if !isProven || c.Verdict() != NoneReached {
		return Move{}
	}
	has := func(is func(roster.Candidate) bool) bool { return slices.ContainsFunc(s.Candidates, is) }
	targets := moveTargets(s, !t.IsRoundOver)
	isRoundOver := len(targets) == 0 && (t.IsRoundOver || has(func(n roster.Candidate) bool { return n.Tried && !n.Own }))
	// A host that is ready again may have been left in an earlier outage, so nothing shows that it would not help.
	mayHelp := !t.IsRoundOver && has(func(n roster.Candidate) bool { return !n.Own && n.Tried && n.Readiness == roster.Ready })
	switch why := whyNoMove(s, t.MayMove); {
	case why != "":
		return stays(why)
	case !c.isCertain(tests, t, now):
		return Move{}
	case isRoundOver && !t.WasReached && !mayHelp:
		return Move{Stays: problem.MovingDidNotHelp.With(problem.None{}), IsRoundOver: true}
	case isRoundOver, t.WasReached && has(func(n roster.Candidate) bool { return n.Tried && n.Own }):
		return stays(roundIsOver)
	case len(targets) == 0:
		return stays(noneIsReady)
	case len(tests) == 1 && !c.Active.Ignores && c.Active.Failures < ConfirmingFailures: // clients can be rare
		return stays(oneTester)
	}
	return Move{Targets: targets}
}

// isCertain reports whether an outage justifies a move. That takes more than a report does: testers can share a fault, so the
// active host has to confirm it. And the outage must not be about to end by itself.
func (c ClientCheck) isCertain(tests []Test, t Tenure, now time.Time) bool {
	own := c.Active
	mayBeChance := func(t Test) bool { return t.Answered && t.Failures < beyondChanceOfBackends }
	grace := startGrace
	if own.Ignores && own.Passes && !own.HasFailed {
		grace = firewallGrace
	}
	switch {
	case !own.confirms(), c.Unfinished, c.UnitDown, t.StartsUnits, slices.ContainsFunc(tests, mayBeChance):
		return false
	case !t.WasReached && t.Lasts < grace:
		return false
	case own.Passes:
		return !own.HasFailed || own.Quiet >= quietFor // otherwise the server may just have recovered
	}
	return now.Sub(datingTest(tests).Since) >= t.CheckLag
}

// moveTargets returns the ready standbys that have not been tried, in their order. Those that an earlier round has left can come last.
func moveTargets(s roster.Service, withDemoted bool) (targets []netip.Addr) {
	standbys := s.Select(func(n roster.Candidate) bool {
		wasLeft := n.Demoted == catalog.Unreached && n.Readiness == roster.Doubtful && n.Unready
		return !n.Own && !n.Tried && !n.FailsClients && n.Form == roster.Single && (n.Readiness == roster.Ready || wasLeft && withDemoted)
	})
	slices.SortFunc(standbys, func(a, b roster.Candidate) int { return cmp.Compare(a.Turn, b.Turn) })
	for _, n := range standbys {
		targets = append(targets, n.Address)
	}
	return targets
}
