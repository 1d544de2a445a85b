package postgres

import (
	"context"

	"murakumo/internal/database"
)

// This file frees a replica that has received WAL which it cannot read, as from a primary whose WAL was
// deleted. PostgreSQL remembers how far it has received. So after each connection it reads that record
// again at once, fails, and ends the connection before anything has arrived. Only a restart makes it forget.

// followOrder is an order to follow a primary that the server has accepted.
type followOrder struct {
	position        database.Position // of the replica
	primaryTimeline uint64
}

func orderOf(own database.PositionReport, from database.Source) followOrder {
	return followOrder{position: own.Position, primaryTimeline: from.Timeline}
}

// isStuck reports whether the server has applied nothing since it was told to follow this primary, whose
// timeline is newer than its own.
//
// The first order is never in doubt: the WAL of a lost primary often ends within a record, which does no
// harm, and commits wait for the first replica. A restart for the primary of the same timeline would only
// confirm later commits, which the replica can never apply. And one restart is enough: each disconnects the readers.
func (fo *follower) isStuck(own database.PositionReport, from database.Source) bool {
	is := func(earlier *followOrder) bool { return earlier != nil && *earlier == orderOf(own, from) }
	return is(fo.lastOrder.Load()) && from.Timeline > own.Timeline && !is(fo.restartedFor.Load())
}

// unstick restarts a server that is stuck, and returns its report.
func (fo *follower) unstick(ctx context.Context, own database.PositionReport, from database.Source) (database.PositionReport, error) {
	if !fo.isStuck(own, from) {
		return own, nil
	}
	after, err := fo.halter.forgetUnappliedWAL(ctx, own)
	if err == nil && after.RunID != own.RunID {
		fo.restartedFor.Store(new(orderOf(own, from)))
	}
	return after, err
}

// forgetUnappliedWAL restarts a halted server that has received more than it could apply, and returns its
// new report. It removes nothing, so the server may apply more after its start. That is [errChanged]:
// its history has to be compared again.
func (ha *halter) forgetUnappliedWAL(ctx context.Context, own database.PositionReport) (database.PositionReport, error) {
	c, err := ha.local.connect(ctx)
	if err != nil {
		return own, err
	}
	defer c.close()
	now, _, err := ha.status.readHalted(ctx, c)
	if err != nil || now.Unapplied == 0 || !ha.validator.startsAgain(ctx, c) { // it may follow without a restart
		return own, err
	}
	next, err := ha.restart(ctx, c, hasUnreadableWAL)
	if err != nil {
		return own, err
	}
	defer next.close()
	after, err := ha.stopReceiving(ctx, next)
	if err == nil && after.Position != own.Position {
		err = errChanged
	}
	return after, err
}
