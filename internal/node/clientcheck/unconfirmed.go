package clientcheck

import (
	"context"
	"net/netip"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
)

// UnconfirmedRequest returns the services of a host whose client checks should succeed there, and
// do not. Each has the error of a test, or "" while no test has ended.
var UnconfirmedRequest = call.Declare[call.Nothing, map[string]string]("unconfirmed", call.Relayable)

// HandleUnconfirmed is the handler of [UnconfirmedRequest].
func (o *Observer) HandleUnconfirmed(context.Context, netip.Addr, call.Nothing) map[string]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := map[string]string{}
	for alias, c := range o.checks {
		isProven := recall(o.State, c).proven == c.fingerprint
		if !isProven || o.expectation(roster.ServiceOf(o.View(), alias, nil)) == elsewhere {
			continue
		}
		if w := o.watches[alias]; w == nil { // it has just taken over
			all[alias] = ""
		} else if failure, awaits := w.awaitsSuccess(); awaits {
			all[alias] = failure
		}
	}
	return all
}

// awaitsSuccess reports whether no test succeeds, unless all hosts that have replied refuse to test.
func (w *watch) awaitsSuccess() (failure string, awaits bool) {
	awaits = len(w.replies) == 0
	for _, r := range w.replies {
		switch {
		case r.Refusal != "":
		case r.Failures == 0:
			return "", false
		default:
			failure, awaits = r.Error, true
		}
	}
	return failure, awaits
}
