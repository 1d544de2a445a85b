package postgres

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// This file ends or halts a server on which the lock of a system catalog blocks each login, as during VACUUM FULL pg_authid.
//
// The replicas replay that lock, and again after each start. Only the end of its transaction releases it. So if the
// primary were killed, or the replicas stopped receiving, the daemon could log in on no host, and none could take over.

var catalogLocked = problem.DefineFault[problem.None](problem.FaultRow{
	Code: "postgres-catalog-locked", Title: "a replicated lock on a system catalog blocks each login",
	Reason: "logins wait for a lock that a transaction of the primary has taken on a system catalog",
	Remedy: "Wait for the end of that transaction. If the primary was lost during it, no host can take over until you promote one by hand: " +
		`see "A locked catalog" in docs/postgresql.md.`,
})

// awaitUnlocked is [halter.ensureReplica] for such a replica. It goes on receiving, and reports nothing meanwhile.
func (ha *halter) awaitUnlocked(ctx context.Context) (*session, error) {
	c, err := ha.launcher.awaitConnection(ctx)
	if err != nil && ha.process.isLockedOut() {
		return nil, catalogLocked.With(problem.None{}).Wrap(err)
	}
	if err != nil {
		return nil, err
	}
	c.close()
	return ha.ensureReplica(ctx)
}

// endLock shuts such a primary down. That ends all transactions at once, as a kill does, and also tells the replicas.
func (pr *serverProcess) endLock(p postmaster) {
	if datadir.Exists(pr.data.standbySignal()) || !pr.isLockedOut() {
		return
	}
	_ = syscall.Kill(p.pid, syscall.SIGINT) // it may have ended
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	_ = service.Until(ctx, "PostgreSQL stops", func() (bool, error) { // the caller kills what is left
		_, running := pr.postmaster()
		return !running || time.Since(began) > service.ConnectTimeout && !pr.isStopping(), nil
	})
}

// isLockedOut reports whether a local login or a session of the daemon waits for a lock. No query can show that, but the title of its process does.
func (pr *serverProcess) isLockedOut() bool {
	return slices.ContainsFunc(pr.data.Processes(), func(pid int) bool {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
		return lockedOutTitle.Match(text)
	})
}

// lockedOutTitle matches one such as "postgres: 15/main: walsender postgres [local] authentication waiting".
var lockedOutTitle = regexp.MustCompile(`(: walsender .* \[local\] .*| \[local\] (authentication|startup)) waiting[ \x00]*$`)
