package mysql

import (
	"context"
	"sync/atomic"
	"time"

	"murakumo/internal/database"
)

// This file counts the clients beside the polls. The list of transactions is slow under load, and a
// slow poll counts against the server.

// countLifetime is how long a count describes the server, from its start.
const countLifetime = 5 * time.Second

// counter runs one count at a time. A count has no deadline: the server would continue the
// statement, and each further attempt would take another connection.
type counter struct {
	tasks *tasks
	// count counts the clients, without the connection of the poll.
	count func(ctx context.Context, pollID string) (database.Clients, error)

	isCounting atomic.Bool
	last       atomic.Pointer[clientCount] // nil before the first one
}

// clientCount is the result of a count.
type clientCount struct {
	database.Clients
	startedAt time.Time
}

// latest returns the last count, or nothing if it is outdated, and starts the next one. It never waits.
func (co *counter) latest(pollID string) database.Clients {
	last := co.last.Load()
	if co.isCounting.CompareAndSwap(false, true) {
		co.tasks.group.Go(func() { co.run(pollID) })
	}
	if last == nil || time.Since(last.startedAt) > countLifetime {
		return database.Clients{}
	}
	return last.Clients
}

func (co *counter) run(pollID string) {
	defer co.isCounting.Store(false)
	startedAt := time.Now()
	if clients, err := co.count(co.tasks.ctx, pollID); err == nil {
		co.last.Store(&clientCount{Clients: clients, startedAt: startedAt})
	}
}
