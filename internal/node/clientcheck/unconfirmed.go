package clientcheck

import (
	"context"
	"net/netip"
	"slices"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
)

// UnconfirmedRequest returns the services that are active on a host, and whose client checks do not
// succeed there. Each has the error of a test, or "" while no test has ended.
var UnconfirmedRequest = call.Declare[call.Nothing, map[string]string]("unconfirmed", call.Relayable)

// HandleUnconfirmed is the handler of [UnconfirmedRequest].
func (o *Observer) HandleUnconfirmed(context.Context, netip.Addr, call.Nothing) map[string]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	all := map[string]string{}
	for alias := range o.checks {
		if own, _ := roster.ServiceOf(o.View(), alias, nil).Candidate(o.View().Self()); !own.HasDuty() {
			continue
		}
		if w := o.watches[alias]; w == nil { // it has just taken over, or waits for its cloud
			all[alias] = ""
		} else if failure, awaits := w.awaitsSuccess(); awaits {
			all[alias] = failure
		}
	}
	return all
}

// Proven returns the aliases whose client checks have succeeded once, as far as this host knows, sorted.
func (o *Observer) Proven() (aliases []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for alias, c := range o.checks {
		if recall(o.State, c).proven == c.fingerprint {
			aliases = append(aliases, alias)
		}
	}
	slices.Sort(aliases)
	return aliases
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
