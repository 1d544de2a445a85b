package postgres

import (
	"context"
	"syscall"

	"murakumo/internal/database"
)

// This file frees a replica that has received WAL which it cannot read, as from a primary whose WAL was
// deleted. PostgreSQL remembers how far it has received. So after each connection it reads that record
// again at once, fails, and ends the connection before anything has arrived. Only a restart makes it forget.

// followAttempt is an order to follow another server.
type followAttempt struct {
	from           database.Position // of the replica
	sourceTimeline uint64
}

// followAttempts are equal attempts in a row: the replica has applied nothing between them.
type followAttempts struct {
	last followAttempt
	// restarted reports that the server was restarted for them. Once is enough: its
	// primary may send the same record again, and each restart disconnects the readers.
	restarted bool
}

// restartIfStuck restarts a halted server once, if it has applied nothing since it was told to follow
// the same server, and has WAL left. That is not done at the first attempt: the WAL of a lost primary
// often ends within a record, which does no harm, and commits wait for the first replica.
func (fo *follower) restartIfStuck(ctx context.Context, own database.PositionReport, from database.Source) error {
	attempt := followAttempt{from: own.Position, sourceTimeline: from.Timeline}
	if fo.attempts.last != attempt {
		fo.attempts = followAttempts{last: attempt}
		return nil
	}
	if fo.attempts.restarted {
		return nil
	}
	var err error
	fo.attempts.restarted, err = fo.halter.forgetUnappliedWAL(ctx, own.Position)
	return err
}

// forgetUnappliedWAL restarts a halted server that has received more than it could apply. It removes
// nothing, so the server may apply more after its start. Its history has to be compared again then.
func (ha *halter) forgetUnappliedWAL(ctx context.Context, compared database.Position) (restarted bool, err error) {
	c, err := ha.local.connect(ctx)
	if err != nil {
		return false, err
	}
	defer c.close()
	now, _, err := ha.status.readHalted(ctx, c)
	if err != nil || now.Unapplied == 0 {
		return false, err
	}
	if err := ha.validator.expectStart(ctx, c); err != nil {
		return false, err
	}
	ha.opts.Log.Info("database: restarting the replica", "alias", ha.opts.Alias, "reason", string(hasUnreadableWAL))
	if err := ha.process.stop(ctx, syscall.SIGINT); err != nil {
		return false, err
	}
	after, err := ha.halt(ctx)
	if err == nil && after.Position != compared {
		err = errChanged
	}
	return true, err
}
