package exclusive

import (
	"context"
	"slices"

	"murakumo/internal/cluster/arbiter"
)

// Known returns the leases as this host remembers them: its own, and those on the disk of its voter.
func (l *Leases) Known(ctx context.Context) map[string]arbiter.Lease {
	known := map[string]arbiter.Lease{}
	if l.Arbiter == nil {
		return known
	}
	for _, name := range l.Names() {
		if d := l.Get(name); d != nil {
			value, version := d.Value()
			if value.Length > 0 { // otherwise the arbiter has never stored it
				known[name] = arbiter.Lease{Version: version, Value: value}
			}
		}
	}
	if slices.Contains(l.Arbiter.Seated(), l.Arbiter.Self) {
		ctx, cancel := context.WithTimeout(ctx, Patience/2)
		defer cancel()
		arbiter.KeepNewer(known, l.Arbiter.OwnStatus(ctx).Leases)
	}
	return known
}
