package dbduty

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
)

// This file proves that a server accepts new sessions. The rules never get the result, so it moves nothing.

// loginWatcher tests a server to which clients come.
type loginWatcher struct {
	*dbBase
	refused atomic.Pointer[loginTests] // nil unless the server refuses all new clients
}

// loginTests are those of one run of the server.
type loginTests struct {
	database.Logins
	run string
}

var errBusy = errors.New("a test could take the last connection of a client")

// run tests until ctx is done.
func (w *loginWatcher) run(ctx context.Context) {
	server, ok := w.server.(database.LoginTester)
	if !ok {
		return
	}
	var logins loginTests
	for {
		select {
		case <-time.After(logins.Pause()):
		case <-ctx.Done():
			return
		}
		before := logins
		if run := w.serverRun(); run != logins.run {
			logins = loginTests{run: run}
		}
		isLogged, err := w.test(ctx, server)
		logins.Logins = logins.After(isLogged, err, time.Now())
		if logins.AreRefused() {
			w.refused.Store(new(logins))
		} else {
			w.refused.Store(nil)
		}
		if logins.AreRefused() != before.AreRefused() {
			w.Look.Set()
		}
	}
}

// test succeeds, too, if no clients come to the server.
func (w *loginWatcher) test(ctx context.Context, server database.LoginTester) (isLogged bool, err error) {
	s := w.runner.State()
	d := s.Summary(w.runner.Config)
	d.Read = w.cfg.Read
	switch {
	case !s.Server.Up, len(d.ServedAliases(w.name)) == 0:
		return false, nil
	case s.Server.Clients.NearlyFull, s.Server.Clients.Full != "":
		return false, errBusy
	case d.Role == dbreport.RolePrimary && d.Blocked(): // see [examiner.run]
		return false, errBusy
	}
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	return server.TestLogin(ctx)
}

// problems returns the refusal for each service that sends clients to this host.
func (w *loginWatcher) problems(d dbreport.Summary) []problem.Problem {
	if refused := w.refused.Load(); refused != nil && refused.run == w.serverRun() {
		return d.LoginProblems(w.name, refused.Logins)
	}
	return nil
}
