package database

import (
	"context"
	"errors"
	"time"
)

// LoginTester is a Server that is polled on a connection which stays open. Such a poll does not show
// whether new clients get in.
type LoginTester interface {
	// TestLogin opens a new session and closes it. It runs beside other calls. isLogged reports that the
	// server logs each session. An error that is no [Refusal] proves nothing: the server may be slow or
	// full, or refuse only the daemon.
	TestLogin(ctx context.Context) (isLogged bool, err error)
}

// SpareConnections are room for a test, and for the clients that come meanwhile. See [Clients.NearlyFull].
const SpareConnections = 5

// Refusal has the words with which a server refuses a new session, for a reason that all clients share.
type Refusal struct{ Words string }

func (r Refusal) Error() string { return r.Words }

const (
	// loginInterval is the time between two tests, and loginRetry the time until a refusal is confirmed.
	loginInterval, loginRetry = 2 * time.Second, time.Second / 2
	// sparingInterval follows a test that has left lines in the server's log, or a session that may still wait there.
	sparingInterval = 10 * time.Second
	// confirmingRefusals are more than a moment without memory, or a session that somebody has ended.
	confirmingRefusals = 3
	// refusalLifetime is how long a refusal counts while later tests prove nothing.
	refusalLifetime = 10 * time.Second
	// After longRefusal, tests come every longInterval: the server logs each refusal.
	longRefusal, longInterval = 10 * time.Minute, 5 * time.Second
)

// Logins follows the results of [LoginTester.TestLogin]. It is only for operators: no rule reads it.
// The zero value has seen no refusal.
type Logins struct {
	Refusal string    // the latest one
	Since   time.Time // of the first refusal since a session was accepted

	refusals  int
	refusedAt time.Time
	wasCostly bool // the latest test; see sparingInterval
}

// After returns the state after a test.
func (l Logins) After(isLogged bool, err error, now time.Time) Logins {
	if err == nil || now.Sub(l.refusedAt) >= refusalLifetime {
		l = Logins{}
	}
	refusal, isRefused := errors.AsType[Refusal](err)
	l.wasCostly = !isRefused && (isLogged || err != nil)
	if !isRefused {
		return l
	}
	if l.refusals == 0 {
		l.Since = now
	}
	l.refusals++
	l.Refusal = refusal.Words
	l.refusedAt = now
	return l
}

// AreRefused reports whether no new client gets in.
func (l Logins) AreRefused() bool { return l.refusals >= confirmingRefusals }

// Pause returns the time until the next test.
func (l Logins) Pause() time.Duration {
	switch {
	case !l.wasCostly && l.refusedAt.Sub(l.Since) >= longRefusal:
		return longInterval
	case l.AreRefused(): // the end of an outage has to show soon
		return loginInterval / 2
	case l.wasCostly:
		return sparingInterval
	case l.refusals > 0:
		return loginRetry
	}
	return loginInterval
}
