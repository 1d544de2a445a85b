package dbduty

import (
	"context"
	"sync/atomic"
	"time"

	"murakumo/internal/database/dbreport"
)

// This file names the client that other clients wait for. The polls of the server only count the
// waiting ones: the tables of locks can be slow, and a slow poll counts against the server.

// holderEvery is the time between two searches while clients wait.
const holderEvery = 5 * time.Second

// holderFinder is a server whose clients can wait for each other.
type holderFinder interface {
	// FindHolder returns the client that holds the lock for which most clients wait.
	FindHolder(ctx context.Context) (dbreport.Holder, error)
}

// lockWatcher searches for that client while others wait for it.
type lockWatcher struct {
	*dbBase
	found atomic.Pointer[dbreport.Holder] // nil while nobody waits
}

// run searches until ctx is done.
func (w *lockWatcher) run(ctx context.Context) {
	server, ok := w.server.(holderFinder)
	if !ok {
		return
	}
	var searchedAt time.Time
	for {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return
		}
		switch s := w.runner.State(); {
		case !s.Polls.Congestion.SuspectsLock(), s.Summary(w.runner.Config).CommitsWait():
			w.found.Store(nil)
		case w.found.Load() == nil, time.Since(searchedAt) >= holderEvery:
			w.search(ctx, server)
			searchedAt = time.Now()
		}
	}
}

func (w *lockWatcher) search(ctx context.Context, server holderFinder) {
	ctx, cancel := context.WithTimeout(ctx, examineTimeout)
	defer cancel()
	holder, err := server.FindHolder(ctx)
	if err != nil {
		w.Log.Debug("database: cannot see who has locked the server", "alias", w.name, "error", err)
	}
	w.found.Store(&holder)
}

// holder returns the result of the latest search.
func (w *lockWatcher) holder() dbreport.Holder {
	if found := w.found.Load(); found != nil {
		return *found
	}
	return dbreport.Holder{}
}
