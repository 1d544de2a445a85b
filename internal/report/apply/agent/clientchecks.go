package agent

import (
	"context"
	"fmt"
	"slices"

	"murakumo/internal/report/control"
)

// This file tests changed client checks. A check that has never passed moves nothing, so a mistake in
// it would end the protection of its service.

// clientCheckKey returns the key of the client check of a service.
func clientCheckKey(service string) string { return "alias." + service + ".client-check" }

// changesOnlyClientChecks reports whether the new checks have to pass at hosts with the earlier files.
// Otherwise they may need the rest of the change, such as the new port of a listener.
func (w *work) changesOnlyClientChecks() bool {
	return !slices.ContainsFunc(w.changed, func(key string) bool {
		return !slices.ContainsFunc(w.touched, func(service string) bool { return key == clientCheckKey(service) })
	})
}

// tryClientChecks returns an error if a client check that the change touches does not pass from this host.
func (a *Agent) tryClientChecks(ctx context.Context, r Request) error {
	for _, service := range a.work.touched {
		if r.Force || !slices.Contains(a.work.changed, clientCheckKey(service)) {
			continue
		}
		failures, err := a.failures(ctx, control.Order{Action: control.TryClientCheck, Alias: service})
		if control.KindOf(err) == control.Invalid { // hosts of 0.12 lack this order
			return nil
		}
		if err = asError(failures, err); err != nil {
			return fmt.Errorf("not ready: %w", err)
		}
	}
	return nil
}
