// Package hindrance answers "can this host take over this service?".
//
// A hindrance is a problem of the host with the effect [problem.Doubts] or [problem.Stops]. [Judge] turns
// the hindrances of one service into a [Verdict]. The failover acts on that verdict, and the host
// publishes it. So all hosts, commands and reports see one order.
//
// The hindrances come from two places. Each step of a failover finds the [problem.Row.Firsthand] ones
// itself. All others come from the latest look at the problems of the host: see [Seen]. So no failover
// waits for a look.
package hindrance

import (
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// Waiver is what the move of an operator, or of the daemon, lets pass on its target.
type Waiver uint8

// The waivers, the weakest first.
const (
	NoWaiver Waiver = iota
	// Chosen waives each [catalog.Demotion]. Only a move can end those.
	Chosen
	// Forced waives each doubt that is not [problem.Row.Firm].
	Forced
)

// Case is what a verdict depends on besides the hindrances.
type Case struct {
	Alias    string
	IsActive bool
	Waiver   Waiver
	// Rivals are the other living candidates, as they have published themselves.
	Rivals []Rival
}

// Rival is another candidate of the service.
type Rival struct {
	catalog.Candidate
	IsActive, IsDrained bool
}

// Verdict is what the hindrances of a service mean for its failover. The zero value: the host is ready.
type Verdict struct {
	// Obstacle is why the host cannot take over; nil: it can.
	Obstacle *problem.Problem
	// GoesLast reports that the host takes over only if no ready host can.
	GoesLast bool
	// Demoted and FailsClients are those of [catalog.Candidate].
	Demoted      catalog.Demotion
	FailsClients bool
}

// Judge returns the verdict on a host with these problems. Of several obstacles, it names the first one.
//
// A look changes nothing for an active host, whose service may well serve its clients. The host only
// publishes whether it fails them.
func Judge(problems []problem.Problem, c Case) (v Verdict) {
	differs, hasDoubt := false, false
	for _, p := range problems {
		failsClients := slices.Contains(p.Fails, c.Alias)
		v.FailsClients = v.FailsClients || failsClients
		switch effect := p.EffectOn(c.Alias); {
		case p.Code == problem.DutyDiffers.Code:
			differs = c.Waiver == NoWaiver
		case c.IsActive && !p.Firsthand:
		case effect == problem.Stops && v.Obstacle == nil:
			v.Obstacle = &p
		case c.Waiver == Forced && !p.Firm:
		case p.Code == problem.LeftUnreached.Code && c.Waiver == Chosen:
		case p.Code == problem.LeftUnreached.Code:
			v.Demoted |= catalog.Unreached
		case effect == problem.Doubts:
			hasDoubt = true
		case failsClients && slices.ContainsFunc(c.Rivals, Rival.couldServe): // a fault of all hosts changes nothing
			hasDoubt = true
		}
	}
	v.GoesLast = hasDoubt || v.Demoted != 0
	if differs && !hasDoubt { // so the bit hides no other doubt
		v.Demoted |= catalog.Differs
		// While files change host by host, all standbys differ, and the active host still has to be drained.
		v.GoesLast = v.GoesLast || slices.ContainsFunc(c.Rivals, Rival.isReadyStandby)
	}
	return v
}

// couldServe reports whether the rival serves clients, or would after a takeover.
func (r Rival) couldServe() bool { return r.Healthy && !r.FailsClients }

func (r Rival) isReadyStandby() bool {
	return !r.IsActive && !r.IsDrained && r.Healthy && !r.Failed && !r.Reserved && r.Demoted == 0
}
