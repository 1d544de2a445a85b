package postgres

import (
	"errors"
	"slices"
	"testing"
)

// TestKillsAreTold: operators learn why the daemon has killed a server, and of no kill if none ran or a replica was halted.
func TestKillsAreTold(t *testing.T) {
	s := newSingle(t)
	var told []string
	s.OnKill = func(why string) { told = append(told, why) }
	_, asPrimary := s.HaltAfter(t.Context(), "it is ill")
	_, asReplica := s.HaltReplication(t.Context())
	err := errors.Join(asPrimary, asReplica, s.KillBecause("the lease has ended"), s.KillBecause("none runs"))
	want := []string{"this host gave up the role of primary: it is ill. Then it had to become a replica, and was still a primary", "the lease has ended"}
	if err != nil || !slices.Equal(told, want) {
		t.Errorf("got %q, %v; want %q", told, err, want)
	}
}
