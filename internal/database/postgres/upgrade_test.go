package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"murakumo/internal/needs"
)

// TestUpgrade: a new program comes while the configuration has a mistake, with which a server runs, and does not start.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	programs := filepath.Join(filepath.Dir(s.Data), "programs")
	install := func() {
		t.Helper()
		if out, err := needs.Command("install", "-D", "-t", programs, s.home.programs+"/postgres", s.home.programs+"/pg_ctl", s.home.programs+"/pg_controldata").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	install()
	packaged := s.home.programs
	halt := func() int {
		t.Helper()
		if _, err := s.Halt(t.Context()); err != nil {
			t.Fatal(err)
		}
		p, _ := s.postmaster()
		return p.pid
	}
	s.home.programs = programs
	before := halt()
	s.home.programs = packaged
	install()
	s.home.programs = programs

	for name, line := range map[string]string{"postgresql.conf": "work_mem = 5XB\n", "pg_hba.conf": "local all all scram-sha256\n"} {
		file := filepath.Join(s.home.config, name)
		text, err := os.ReadFile(file)
		if err = errors.Join(err, os.WriteFile(file, append(text[:len(text):len(text)], line...), 0o600)); err != nil {
			t.Fatal(err)
		}
		if halt() != before {
			t.Errorf("the server was stopped, although it does not start with this %s", name)
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if halt() == before {
		t.Error("the earlier program still runs")
	}
}
