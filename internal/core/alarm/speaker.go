package alarm

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/roster"
)

// This file decides which host speaks.

// Judges is how many hosts judge the cluster: the voices with the lowest addresses. Each asks all hosts for their facts.
const Judges = 3

// Voice is a host that responds and has a destination for notices.
type Voice struct {
	Host netip.Addr
	// Unknown are the topics whose state it does not know.
	Unknown []Topic
	// Destinations are the marks of those that it has.
	Destinations []string
}

// Speaks reports whether a host begins and ends the alarms of a topic whose state it knows. Of the
// voices that know it, the one with the lowest address does. In a partition, each side has a speaker.
func Speaks(own netip.Addr, others []Voice, topic Topic) bool {
	return !slices.ContainsFunc(others, func(v Voice) bool { return v.Host.Less(own) && !slices.Contains(v.Unknown, topic) })
}

// Turn returns how many voices come before a host.
func Turn(own netip.Addr, others []Voice) (before int) {
	for _, v := range others {
		if v.Host.Less(own) {
			before++
		}
	}
	return before
}

// Having returns the voices that have a destination.
func Having(destination string, voices []Voice) []Voice {
	return slices.DeleteFunc(slices.Clone(voices), func(v Voice) bool { return !slices.Contains(v.Destinations, destination) })
}

// IsMinority reports whether the own host misses more hosts than it hears, itself included. Those can serve clients without it.
func IsMinority(hosts []roster.Host) bool {
	lead := 0
	for _, h := range hosts {
		switch {
		case h.IsAlive():
			lead++
		case !h.IsGone() && !h.Replaced:
			lead--
		}
	}
	return lead < 0
}
