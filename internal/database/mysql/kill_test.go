package mysql

import (
	"errors"
	"slices"
	"testing"
)

// TestKillsAreTold: operators learn why the daemon has killed a server, and of no kill if none ran.
func TestKillsAreTold(t *testing.T) {
	s, _ := newAlone(t, nil)
	var told []string
	s.OnKill = func(why string) { told = append(told, why) }
	_, err := s.HaltAfter(t.Context(), "it is ill") // it accepts writes
	want := []string{"this host gave up the role of primary: it is ill. Then it had to become a replica, and still accepted writes", "the lease has ended"}
	if err := errors.Join(err, s.KillBecause("the lease has ended"), s.KillBecause("none runs")); err != nil || !slices.Equal(told, want) {
		t.Errorf("got %q, %v; want %q", told, err, want)
	}
}
