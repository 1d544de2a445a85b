package check

import (
	"context"
	"errors"
)

// replication is the replication state of a database server.
type replication struct {
	isReplica bool // it replicates from another server, or is configured to
	source    text // the address of that server, if known
	writable  bool // it accepts writes from clients
	// stopped is the reason why replication has stopped, empty if it runs. A server that should replicate
	// but has no source is no replica, and has a reason, too. An unreachable master
	// does not count: otherwise all replicas would become unhealthy with their master,
	// and no server would be left to read from. Use max_lag to limit the age of the data.
	stopped    text
	lag        float64 // age of the data in seconds
	lagUnknown text    // why there is no lag
}

type firstStart struct{}

// FirstStart returns a context for the checks of an alias for which no host has been active yet. Its first active
// node makes a database writable. Until then, a server that is read-only and does not replicate is as good as any.
// Later, such a server is one whose data is old: it must not take over.
func FirstStart(ctx context.Context) context.Context {
	return context.WithValue(ctx, firstStart{}, true)
}

// ErrPrimary is in the error of a check that expects a replica and finds a primary. On one host of a cluster, that is normal.
var ErrPrimary = errors.New("it does not replicate, expected a replica")

// ErrReplica is in the error of a check that expects a primary and finds a replica. On all hosts of a cluster but one, that is normal.
var ErrReplica = errors.New("expected a master")

// checkRole returns an error if the server does not have the role "master" or "replica",
// or any of them if role is "". maxLag is the greatest lag in seconds, or nil.
func (r replication) checkRole(ctx context.Context, role string, maxLag any) error {
	name := textf("it is a replica")
	if !r.source.isEmpty() {
		name = textf("%s of %s", name, r.source)
	}
	limit, limited := maxLag.(int)
	switch {
	case role == "" && !r.isReplica && !r.writable && ctx.Value(firstStart{}) != nil:
		return nil
	case !r.isReplica && !r.stopped.isEmpty():
		return failure{text: r.stopped}
	case role == "master" && r.isReplica:
		return failf("%s, %s", name, ownError(ErrReplica))
	case role == "master" && !r.writable:
		return failf("it is read-only, expected a master")
	case role == "replica" && !r.isReplica && r.writable:
		return ownError(ErrPrimary)
	case role == "replica" && !r.isReplica:
		return marked(ownError(ErrPrimary)) // but no primary either
	case !r.isReplica && !r.writable:
		return failf("it is read-only and does not replicate: neither master nor replica")
	case !r.isReplica:
		return nil
	case !r.stopped.isEmpty():
		return failf("%s, but replication has stopped: %s", name, r.stopped)
	case limited && !r.lagUnknown.isEmpty():
		return failf("%s, but its lag is unknown: %s", name, r.lagUnknown)
	case limited && r.lag > float64(limit):
		return failf("%s with a lag of %.4g s, expected at most %d s", name, r.lag, limit)
	}
	return nil
}
