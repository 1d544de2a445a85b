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
	_, err := s.replica.reuseOrKill(t.Context(), s.process.runID()) // it accepts writes
	if err := errors.Join(err, s.Kill()); err != nil || !slices.Equal(told, []string{"it accepted writes, and this host is not the primary"}) {
		t.Errorf("got %q, %v; want one kill", told, err)
	}
}
