package survey

import (
	"slices"
	"time"
)

// compareClocks changes how far clocks are ahead of ours to how far they are ahead of most. Of two, ours is right.
func compareClocks(ahead []*time.Duration) {
	if len(ahead) == 0 {
		return
	}
	var all []time.Duration
	for _, a := range ahead {
		all = append(all, *a)
	}
	slices.Sort(all)
	most := all[len(all)/2]
	if other := all[(len(all)-1)/2]; other.Abs() < most.Abs() {
		most = other
	}
	for _, a := range ahead {
		*a -= most
	}
}
