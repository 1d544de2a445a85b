package doctor

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"murakumo/internal/core/problem"
)

// This file finds the duties that move again and again. Only the facts of several hosts show that.

// manyMoves of an alias in a quarter of an hour are too many. That is over when the alias has
// stayed for calmAfter, in seconds, and for longer than before.
const manyMoves, calmAfter = 3, 120.0

// flapping adds the duties that move again and again for one kind of fault, as long as that goes on.
func (x *search) flapping() {
	ago, hosts := map[Loss][]float64{}, map[Loss][]netip.Addr{} // by alias and fault
	for _, h := range x.telling() {
		for _, l := range h.Facts.Lost {
			kind, host := Loss{Alias: l.Alias, Fault: l.Fault}, cmp.Or(l.Host, h.Address)
			if ago[kind] = append(ago[kind], l.Ago); !slices.Contains(hosts[kind], host) {
				hosts[kind] = append(hosts[kind], host)
			}
		}
	}
	for _, kind := range slices.SortedFunc(maps.Keys(ago), func(a, b Loss) int {
		return cmp.Or(cmp.Compare(a.Alias, b.Alias), cmp.Compare(a.Fault, b.Fault))
	}) {
		eachDiedOnce, cutOff := len(hosts[kind]) == len(ago[kind]), len(ago[Loss{Alias: kind.Alias}]) >= manyMoves
		if !goesOn(ago[kind]) || kind.Fault == Died && (eachDiedOnce || cutOff) { // hosts that were cut off did not die
			continue
		}
		fault := "its service failed"
		switch kind.Fault {
		case Died:
			fault = "the active host fell silent"
		case "":
			fault = "the network, a hook or a unit failed, or the daemon stood still"
		}
		slices.SortFunc(hosts[kind], netip.Addr.Compare)
		x.add(problem.Flapping.With(problem.Moves{Alias: kind.Alias, Fault: fault, Peers: hosts[kind], Times: len(ago[kind])}))
	}
}

// goesOn reports whether moves that were so many seconds ago are many, and not over.
func goesOn(ago []float64) bool {
	slices.Sort(ago)
	pause := calmAfter
	for i := range ago[1:] {
		pause = max(pause, ago[i+1]-ago[i])
	}
	return len(ago) >= manyMoves && ago[0] <= pause
}
