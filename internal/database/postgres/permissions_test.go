package postgres

import (
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
)

// TestOpenedData: somebody lets all users read the data. The daemon closes its own file again, and names the directory.
func TestOpenedData(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	negotiate := func() {
		if _, err := s.remote.negotiatePassword(t.Context(), database.Source{}); err != nil {
			t.Fatal(err)
		}
	}
	negotiate()
	for name, keep := range map[string]func(){"following": negotiate, "a poll": func() { _, _ = s.reconciled(t) }} {
		s.shell(t, "chmod -R o+rX ../data")
		keep()
		if modes := s.shell(t, "stat -c %a ../data ../data/murakumo.pgpass"); modes != "705\n600\n" {
			t.Errorf("after %s, the directory and the password file have the modes %q", name, modes)
		}
	}
	x, err := s.Examine(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	expectCodes(t, x.Mistake, "postgres-data-permissions")
	if flaw, err := s.readiness.takeoverFlaw(t.Context()); err != nil || flaw.Any() {
		t.Errorf("a takeover needs no start, and would fail for %q: %v", flaw, err)
	}
	if s.ExpectStart(t.Context()) == nil {
		t.Error("a planned move would stop the server")
	}
	s.shell(t, "chmod 750 ../data")
	if err := s.ExpectStart(t.Context()); err != nil {
		t.Errorf("the group may read the data: %v", err)
	}
	s.shell(t, "chmod 770 ../data")
	s.expectNoStart(t, "the mode 750", "stat -c %a ../data")
}

// TestProgramRemoved: the package is removed under a daemon that runs. That is named before the server stops, and after it.
func TestProgramRemoved(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	programs := s.install.programs
	s.install.programs = s.install.config // it has none
	if err := s.ExpectStart(t.Context()); !fault.ProgramMissing.In(problem.FaultsIn(err)) {
		t.Errorf("while the server runs: %v", err)
	}
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	_, err := s.HaltReplication(t.Context())
	if !fault.ProgramMissing.In(problem.FaultsIn(err)) || !strings.Contains(err.Error(), s.install.config+"/postgres ") {
		t.Errorf("a start: %v", err)
	}
	s.install.programs = programs
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Errorf("with its programs: %v", err)
	}
}
