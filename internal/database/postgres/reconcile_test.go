package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestPollChangesNothing: a primary and a replica need reconciling. As long as they are only looked at and examined, as during a pause, they stay as they are.
// A replica restarts only in a HaltReplication that a poll has asked for.
func TestPollChangesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	primary, replica := one.Server.(testServer), two.Server.(testServer)
	packaged, programs := replica.install.programs, filepath.Join(replica.StateDir, "programs")
	install := func() {
		replica.shell(t, fmt.Sprintf("cd %s; install -D -t %s postgres pg_ctl pg_controldata pg_basebackup", packaged, programs))
	}
	install()
	two.Stop()
	replica.install.programs = programs
	two.Start()
	c.Take(0)
	c.AwaitSettled(0)
	one.Stop()
	two.Stop()
	pid := func() int { p, _ := replica.process.postmaster(); return p.pid }
	before := pid()

	install() // an upgrade
	one.Must("SELECT pg_create_logical_replication_slot('late', 'pgoutput')", "ALTER ROLE "+role+" CONNECTION LIMIT 7", "ALTER SYSTEM SET restart_after_crash = on", "SELECT pg_reload_conf()::text")
	state := func(s testServer) string {
		t.Helper()
		row, err := s.SQL(t.Context(), `SELECT (SELECT json_agg(s)::text FROM pg_file_settings s), (SELECT json_agg(slot_name)::text FROM pg_replication_slots)`)
		roles, err2 := primary.SQL(t.Context(), "SELECT json_agg(r)::text FROM pg_authid r")
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		// The server itself writes its log, its control file and the subfolders of its data.
		return fmt.Sprint(row, roles, s.shell(t, `cd ..; find . -type f ! -path './data/*/*' ! -name startup.log -printf '%p %u %m %s %T@\n'`))
	}
	for _, s := range []testServer{primary, replica} {
		s.Close() // as after a restart of the daemon
		s.poll.diskRecordedFor = postmaster{}
		s.slotCopier.due.Store(true)
		s.shell(t, "echo 'local all,replication all peer' >pg_hba.conf; rm ../*.disk; echo 1 1 0/1 >"+s.data.CopyFile())
		was := state(s)
		st, err := s.Poll(t.Context())
		_, err2 := s.Examine(t.Context())
		s.background.Wait()
		if err := errors.Join(err, err2); err != nil || (st.RestartReason != "") == st.Writable {
			t.Errorf("%+v, %v", st, err)
		}
		if is := state(s); is != was || pid() != before {
			t.Errorf("%v was\n%s\nand is\n%s", s.Self, was, is)
		}
		ctx, cancel := context.WithTimeout(t.Context(), slotRoundTimeout/2) // otherwise it waits for the restart
		defer cancel()
		if st.Streaming && !errors.Is(s.slotCopier.runRound(ctx), errMayBePaused) {
			t.Fatal("work in the background goes on without Tend")
		}
		s.Reconcile(t.Context())
		s.shell(t, "grep -q murakumo pg_hba.conf; ls ../*.disk; test ! -e "+s.data.CopyFile())
		s.Close()
	}
	if got, err := one.SQL("SELECT current_setting('restart_after_crash'), rolconnlimit FROM pg_roles WHERE rolname = '" + role + "'"); err != nil || got != "off|-1" {
		t.Errorf("after Tend, the primary has %s: %v", got, err)
	}

	t.Log("no restart ends a pause of the replay, or loses a server that would not start again")
	asks := func(want bool, when string) {
		t.Helper()
		if st, err := replica.Poll(t.Context()); err != nil || !st.Streaming || (st.RestartReason != "") != want {
			t.Errorf("%s: %+v, %v", when, st, err)
		}
	}
	two.Must("SELECT pg_wal_replay_pause()::text")
	asks(false, "the replay is paused")
	two.Must("SELECT pg_wal_replay_resume()::text")
	for name, line := range map[string]string{"postgresql.conf": "work_mem = 5XB\n", "pg_hba.conf": "local all all scram-sha256\n"} {
		file := filepath.Join(replica.install.config, name)
		text, err := os.ReadFile(file)
		if err = errors.Join(err, os.WriteFile(file, append(text[:len(text):len(text)], line...), 0o600)); err != nil {
			t.Fatal(err)
		}
		asks(false, name+" is wrong")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	t.Log("a takeover does not wait for a restart")
	asks(true, "all is well")
	two.Must("ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()::text") // as if the primary had ended
	await(t, two, "SELECT (NOT "+streams+")::text")
	if _, err := replica.HaltReplication(t.Context()); err != nil || pid() != before {
		t.Errorf("the replica has restarted: %v", err)
	}
	one.Start()
	two.Start()
	c.Take(0)
	if err := needs.Poll(func() error {
		if program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid())); err != nil || strings.HasSuffix(program, "(deleted)") {
			return fmt.Errorf("the replica runs %s: %v", program, err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
