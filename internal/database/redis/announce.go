package redis

import (
	"net/netip"

	"murakumo/internal/core/problem"
)

// announceProblems returns the problem of a replica that gives its primary another address than that
// of its host. The daemon of the primary knows replicas only by that address.
//
// Follow sets it, so it can be wrong only after a later change. A server that follows nobody can
// have any value.
func announceProblems(alias string, self netip.Addr, state serverState) []problem.Problem {
	announced := parseAddress(state.announces)
	if !state.Source.IsValid() || !self.IsValid() || state.announces == "" || announced == self.WithZone("") {
		return nil
	}
	value := "no IP address" // any other text is untrusted
	if announced.IsValid() {
		value = announced.String()
	}
	return []problem.Problem{wrongAnnouncement.With(announcement{Alias: alias, Value: value, Wanted: self})}
}
