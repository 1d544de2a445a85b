package postgres

import (
	"errors"
	"slices"
	"syscall"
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

// TestKillBeforeRestartIsTold: the checkpointer of a replica hangs, so the server does not stop.
func TestKillBeforeRestartIsTold(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	var told []string
	s.OnKill = func(why string) { told = append(told, why) }
	administrator, err := s.local.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer administrator.close()
	s.signalAll(t, "checkpointer", syscall.SIGSTOP)
	next, err := s.halter.restart(t.Context(), administrator, startedOtherwise)
	if err != nil {
		t.Fatal(err)
	}
	next.close()
	if want := []string{"it did not stop in time for a restart"}; !slices.Equal(told, want) {
		t.Errorf("got %q, want %q", told, want)
	}
}
