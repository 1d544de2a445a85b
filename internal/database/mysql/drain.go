package mysql

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// This file empties the relay log of a replica that halts. After a power failure, the log can lack
// its end, and the server's notes about it can be old, empty or missing.

// errStalePosition is the error of a MariaDB whose relay-log.info does not match its relay log. The
// server reads that file only when it starts.
var errStalePosition = errors.New("MariaDB does not find its position in the relay log")

// drainAndDetach applies the whole relay log, and only then removes the source and the relay log.
// It also resets a server that reports no source, because it may have failed to read master.info.
func (rp *replica) drainAndDetach(ctx context.Context, c *session) error {
	r, err := c.replicaStatus(ctx)
	if err == nil && r != nil {
		err = rp.drain(ctx, c, r)
	}
	if err != nil {
		return err
	}
	return c.exec(ctx, "STOP REPLICA", "RESET REPLICA ALL")
}

// drain returns nil if the relay log may be deleted: it is applied, or the host does not count
// until it has caught up with a primary. Such a host still applies what it can, because an operator
// may have to go on with its data.
func (rp *replica) drain(ctx context.Context, c *session, r replicaStatus) error {
	rp.received.observe(rp.process.runID(), r)
	proof, err := rp.acks.examine(ctx, c, r)
	if err != nil {
		return err
	}
	err = rp.applyRelayLog(ctx, c, r, proof)
	switch {
	case err == nil && proof == acksProven:
		return rp.acks.end()
	case err == nil:
		return nil
	case c.maria && isError(err, noReplicaState) && !rp.hasForgottenPosition():
		return fmt.Errorf("%w: %w", errStalePosition, err)
	case ctx.Err() != nil, proof == acksProven:
		return err
	case proof == noRecord && !isUnreadable(ctx, c, err):
		return err
	}
	rp.opts.Log.Warn("database: the rest of the relay log cannot be applied, and is received again",
		"alias", rp.opts.Alias, "error", err)
	if proof == noRecord && !r.byGTID() { // it may have acknowledged commits under an earlier release
		return rp.acks.markLost()
	}
	return nil
}

// applyRelayLog stops the receiver, and waits until the replica has applied everything.
func (rp *replica) applyRelayLog(ctx context.Context, c *session, r replicaStatus, proof ackProof) error {
	if err := c.exec(ctx, "STOP REPLICA IO_THREAD"); err != nil {
		return err
	}
	if err := rp.removeDelay(ctx, c, r); err != nil {
		return err
	}
	// A foreign source may send transactions without a GTID, or ones that this server does not log.
	isMariaDBOfCluster := c.maria && strings.HasPrefix(r["Source_User"], sharedAccount)
	if isMariaDBOfCluster && !r.byGTID() && r["Replica_SQL_Running"] == "No" {
		if err := skipApplied(ctx, c); err != nil {
			return err
		}
	}
	if err := applyAll(ctx, c, proof); err != nil || !isMariaDBOfCluster {
		return err
	}
	return verifyAppliedIsLogged(ctx, c)
}

// isUnreadable reports whether applyRelayLog has failed over the relay log itself, and not over a
// transaction in it.
func isUnreadable(ctx context.Context, c *session, failure error) bool {
	if isError(failure, noReplicaState, relayLogInit, noReceiverState8, noApplierState8) {
		return true
	}
	r, err := c.replicaStatus(ctx)
	return err == nil && r.cannotReadRelayLog()
}

// hasForgottenPosition reports whether the running server was started by forgetPosition.
func (rp *replica) hasForgottenPosition() bool { return rp.forgottenRun == rp.process.runID() }

// forgetPosition starts MariaDB again without relay-log.info, and closes c. The server then begins
// at its first relay log, and skipApplied finds the true position.
func (rp *replica) forgetPosition(ctx context.Context, c *session) (*session, error) {
	files, err := c.replicationFiles(ctx, rp.opts.DataDir)
	c.close()
	if err != nil {
		return nil, err
	}
	rp.opts.Log.Warn("database: the server is started again, to find its position in the relay log",
		"alias", rp.opts.Alias)
	if err := errors.Join(rp.dir.Remove(files.position), rp.process.kill()); err != nil {
		return nil, err
	}
	c, err = rp.startReadOnly(ctx)
	rp.forgottenRun = rp.process.runID()
	return c, err
}
