package orders

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"time"

	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
)

// This file has the move that the daemon orders itself, when clients do not reach this host. It passes the gates of an operator's move.

// ownMove is what sets such a move apart.
type ownMove struct {
	why cause.Cause
	// isDue is asked last before the hosts are held back, because the gates can take long.
	isDue func() bool
}

var errNotDue = errors.New("clients are served again, or another move is under way")

// MoveUnreached moves a service from this host to the first of some standbys that the gates accept. The error
// is why they have refused the first one.
func (c *Moves) MoveUnreached(ctx context.Context, failure problem.Tests, targets []netip.Addr, isDue func() bool) (refusal error) {
	alias := failure.Alias
	c.Duties.NoteOutage(alias, failure.Since)
	own := &ownMove{why: cause.Unreached.With(failure.Detail), isDue: func() bool {
		_, isHeld := c.State.Hold(alias)
		me, _ := c.Names.Service(alias).Candidate(c.View().Self())
		return (!isHeld || me.Drained) && me.HasDuty() && isDue()
	}}
	for _, target := range targets {
		order := control.Order{Action: control.Move, Alias: alias, To: target.String()}
		_, err := c.moveFor(ctx, order, mover{user: "Murakumo", begin: time.Now(), isUrgent: true, own: own})
		if err == nil || errors.Is(err, errNotDue) {
			return nil
		}
		c.Log.Warn("clients do not reach this host, and the service could not move", "alias", alias, "peer", target, "error", err,
			"problem", problem.Unreached.Code)
		refusal = cmp.Or(refusal, err)
	}
	return refusal
}
