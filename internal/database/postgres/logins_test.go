package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestRefusedLogins: a library that each session loads is missing. Open sessions work. One database alone proves nothing.
func TestRefusedLogins(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	admin := s.application(t, s.data.Owner.Name, "postgres")
	for _, step := range []struct{ statement, want string }{
		{"ALTER DATABASE postgres SET session_preload_libraries = 'gone'", ""},
		{"ALTER ROLE ALL SET session_preload_libraries = 'gone'", `could not access file "gone"`},
		{"ALTER ROLE ALL RESET session_preload_libraries", ""},
	} {
		if _, err := admin.row(t.Context(), step.statement); err != nil {
			t.Fatal(err)
		}
		if err := needs.Poll(func() error {
			_, err := s.TestLogin(t.Context())
			refusal, _ := errors.AsType[database.Refusal](err)
			if (err == nil) != (step.want == "") || !strings.Contains(refusal.Words, step.want) {
				return fmt.Errorf("got %v, want %q", err, step.want)
			}
			return nil
		}); err != nil {
			t.Errorf("%s: %v", step.statement, err)
		}
	}
}

// TestLoggedLogins: the driver reports whether its test login leaves lines in the log of the server.
func TestLoggedLogins(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	for _, step := range []struct {
		value string
		want  bool
	}{{"off", false}, {"on", true}} {
		s.must(t, "ALTER SYSTEM SET log_connections = "+step.value, "SELECT pg_reload_conf()")
		if err := needs.Poll(func() error {
			if isLogged, err := s.TestLogin(t.Context()); err != nil || isLogged != step.want {
				return fmt.Errorf("logged: %v, error: %v", isLogged, err)
			}
			return nil
		}); err != nil {
			t.Errorf("log_connections = %s: %v", step.value, err)
		}
	}
}

// TestNoProcessForALogin: the server has reached its limit of processes.
func TestNoProcessForALogin(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	admin := s.application(t, s.data.Owner.Name, "postgres")
	p, _ := s.process.postmaster()
	if _, err := admin.row(t.Context(), fmt.Sprintf("COPY (SELECT WHERE false) TO PROGRAM 'prlimit --pid %d --nproc=1'", p.pid)); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		_, err := s.TestLogin(t.Context())
		if _, isRefused := errors.AsType[database.Refusal](err); !isRefused {
			return fmt.Errorf("got %v, want a refusal", err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
