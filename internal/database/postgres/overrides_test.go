package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/servertest"
)

// must runs statements that have to succeed, and returns the first row of the last one.
func (s testServer) must(t *testing.T, statements ...string) (first string) {
	t.Helper()
	for _, statement := range statements {
		row, err := s.SQL(t.Context(), statement)
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		first = strings.Join(row, "|")
	}
	return first
}

func (s testServer) examined(t *testing.T) dbreport.Examination {
	t.Helper()
	x, err := s.Examine(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return x
}

// reviewed lets the daemon take back what is due, and returns the values of some settings.
func (s testServer) reviewed(t *testing.T, names ...string) string {
	t.Helper()
	_, _ = s.Poll(t.Context()) // its connection can have ended with the last server
	s.reconciler.overridesReviewedAt = time.Time{}
	_, err := s.reconciled(t)
	if err := errors.Join(err, s.process.awaitReload(t.Context())); err != nil {
		t.Fatal(err)
	}
	return s.must(t, "SELECT current_setting('"+strings.Join(names, "'), current_setting('")+"')")
}

// restart stops a primary, and promotes it again.
func (s testServer) restart(t *testing.T, timeline uint64) {
	t.Helper()
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := s.HaltReplication(t.Context())
	if err != nil { // only the second start looks at the limits
		_, err = s.HaltReplication(t.Context())
	}
	if err := errors.Join(err, s.Promote(t.Context(), timeline, database.SyncGroup{})); err != nil {
		t.Fatal(err)
	}
}

// TestLimits: an operator lowers max_connections, and raises it later.
func TestLimits(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.IsOnlyCandidate = func() bool { return false }
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	expect := func(value, found string) {
		t.Helper()
		has := s.reviewed(t, "max_connections")
		var said []string
		for _, p := range s.examined(t).Problems {
			switch p.Code {
			case lowering.Code:
				said = append(said, "lowered: "+p.Arguments["detail"])
			case overridden.Code, hiddenSetting.Code:
				said = append(said, fmt.Sprintf("%s: %s hides %s", p.Code, p.Arguments["value"], p.Arguments["setting"]))
			}
		}
		if got := strings.ReplaceAll(strings.Join(said, "; "), s.install.config, ""); has != value || got != found {
			t.Fatalf("max_connections is %s with %s, want %s with %s", has, got, value, found)
		}
	}
	s.shell(t, "echo 'max_connections = 60' >>postgresql.conf")
	expect("100", "lowered: max_connections = 60")

	t.Log("another host could take over, so the server adds nothing to its WAL")
	s.restart(t, 2)
	expect("100", "lowered: max_connections = 60")
	if _, isOwn := s.examiner.settings.readAutoConf().own("max_connections"); !isOwn {
		t.Error("the daemon has not marked its override")
	}
	if compared := s.examined(t).Settings.Values["max_connections"]; compared != "60" {
		t.Errorf("other hosts compare their files with %s", compared)
	}

	t.Log("the files get a higher value while the override lasts")
	s.shell(t, "echo 'max_connections = 120' >>postgresql.conf")
	expect("100", "")
	if auto := s.shell(t, "cat "+s.data.autoConf()); strings.Contains(auto, "max_connections") {
		t.Errorf("the next start would ignore the files:\n%s", auto)
	}
	s.restart(t, 3)
	expect("120", "")

	t.Log("a lower value of ALTER SYSTEM outlasts the override, and counts when the primary stays")
	s.must(t, "ALTER SYSTEM SET max_connections = 50")
	s.restart(t, 4)
	if has := s.reviewed(t, "max_connections"); has != "120" {
		t.Fatalf("max_connections is %s", has)
	}
	// A takeover cancels the start that is under way. The next start lowers the limit in its place.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.IsOnlyCandidate = func() bool { cancel(); return true }
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(ctx); err == nil {
		t.Fatal("a cancelled start has succeeded")
	}
	s.restart(t, 5)
	expect("50", "postgres-hidden: 50 hides max_connections = 120 (/postgresql.conf)")

	t.Log("a replica never adds to its WAL")
	s.must(t, "ALTER SYSTEM SET max_connections = 40")
	if _, err := s.HaltReplication(t.Context()); err != nil { // it has just been the primary
		t.Fatal(err)
	}
	s.must(t, "ALTER SYSTEM SET max_connections = 30")
	s.restart(t, 6)
	if has := s.reviewed(t, "max_connections"); has != "40" {
		t.Errorf("max_connections is %s", has)
	}
}

// TestLimitsOfCopy: the data of the last primary are replaced by a copy before its next start. WAL that it
// added to them would have the timeline and the places of another host's WAL.
func TestLimitsOfCopy(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.IsOnlyCandidate = func() bool { return true }
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	s.reviewed(t, "max_connections")
	p, _ := s.process.postmaster()
	s.shell(t, fmt.Sprintf("echo 'max_connections = 60' >>postgresql.conf; install -d -m 700 -o postgres ../copy; runuser -u postgres -- %s/pg_basebackup -h %s -p %s -c fast -N -D ../copy",
		s.install.programs, p.sockets, p.port))
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	s.shell(t, "rm -r ../data/*; mv ../copy/* ../data")
	s.halter.launcher.startFailed.Store(true) // so the first start looks at the limits
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if has := s.must(t, "SHOW max_connections"); has != "100" {
		t.Errorf("the copy has started as a primary: max_connections is %s", has)
	}
}

// TestOverrides: what the daemon overrides, it gives back, also a value of ALTER SYSTEM.
func TestOverrides(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.must(t, "ALTER SYSTEM SET max_standby_streaming_delay = '1h'")
	own, err := s.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	has := s.reviewed(t, standbyDelay)
	if said := servertest.Texts(s.examined(t).Problems, overridden.Code); has != "0" || !strings.Contains(said, "ignores "+standbyDelay) {
		t.Errorf("a halted server has the delay %s, and says: %s", has, said)
	}
	if err := s.Follow(t.Context(), own, database.Source{Host: s.Self, PositionReport: database.PositionReport{History: own.History, ConnInfo: "port=1"}}); err != nil {
		t.Fatal(err)
	}
	if has := s.reviewed(t, standbyDelay); has != "1h" {
		t.Errorf("a replica has the delay %s", has)
	}

	_, err = s.HaltReplication(t.Context())
	err = errors.Join(err, s.local.withSession(t.Context(), func(c *session) error {
		return s.limits.settings.set(t.Context(), c, s.limits.settings.readAutoConf().override(feedback, "on")...)
	}))
	if err := errors.Join(err, s.Promote(t.Context(), 2, database.SyncGroup{})); err != nil {
		t.Fatal(err)
	}
	if has := s.reviewed(t, standbyDelay, retryDelay, feedback); has != "1h|5s|off" || s.reviewed(t, walKeepSize) == "0" {
		t.Errorf("a primary has %s, and keeps %s", has, s.reviewed(t, walKeepSize))
	}
	s.shell(t, "echo 'wal_keep_size = 48MB' >>postgresql.conf")
	if has := s.reviewed(t, walKeepSize); has != "48MB" {
		t.Errorf("the files have 48MB, and the server keeps %s", has)
	}
	if auto := s.shell(t, "cat "+s.data.autoConf()); strings.Contains(auto, markPrefix+"m") || strings.Contains(auto, markPrefix+"w") || strings.Contains(auto, markPrefix+"h") {
		t.Errorf("marks are left:\n%s", auto)
	}
}
