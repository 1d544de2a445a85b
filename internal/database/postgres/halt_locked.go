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
		`see "A locked catalog" in /usr/share/doc/murakumo/databases/postgresql.md.`,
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
	return ha.ensureReplica(ctx, "")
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

// isLockedReplica reports whether the server is a replica with a locked catalog.
// One whose postmaster does not respond either, which awaitReload tests, is killed as usual.
func (pr *serverProcess) isLockedReplica(ctx context.Context) bool {
	return datadir.Exists(pr.data.standbySignal()) && pr.isLockedOut() && pr.awaitReload(ctx) == nil
}

// titlesTimeout is how long a kill waits for the titles. Reading one can hang with its process, as on a disk.
const titlesTimeout = time.Second

// isLockedOut reports whether a session of the daemon waits for a lock. No query can show that, but the title of its process does.
func (pr *serverProcess) isLockedOut() bool {
	title, found := lockedOutTitle(pr.data.Owner.Name), make(chan bool, 1)
	go func() { // it ends with these processes at the latest
		found <- slices.ContainsFunc(pr.data.Processes(), func(pid int) bool {
			text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
			return title.Match(text)
		})
	}()
	select {
	case waits := <-found:
		return waits
	case <-time.After(titlesTimeout):
		return false
	}
}

// lockedOutTitle matches a WAL sender of the daemon that waits, or the login of one of its other sessions.
// Clients choose the names in a title. One that uses TCP has its "(port)" after them, so it never matches.
func lockedOutTitle(owner string) *regexp.Regexp {
	user := "(" + regexp.QuoteMeta(owner) + "|" + localRole + ")"
	database := "(" + usualDatabase + "|" + templateDatabase + ")"
	sender := "walsender " + user + "( " + database + `)? \[local\] [^(]*` // the database is there since version 16
	login := user + " " + database + ` \[local\] (authentication|startup)`
	return regexp.MustCompile(": (" + sender + "|" + login + `) waiting[ \x00]*$`)
}
