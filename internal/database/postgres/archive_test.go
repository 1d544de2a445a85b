package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestArchive: the numbers that a promotion leaves out do not reach the archive, where another host can have used them. A
// backup can be restored from it if the timeline is named, as the manual says: "latest" stops before a missing number.
func TestArchive(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	dir := s.StateDir
	archive, backup := filepath.Join(dir, "archive"), filepath.Join(dir, "backup")
	for _, d := range []string{archive, backup} {
		if err := os.Mkdir(d, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := s.data.Owner.Chown(d); err != nil {
			t.Fatal(err)
		}
	}
	sql := func(statement string) string {
		t.Helper()
		row, err := s.SQL(t.Context(), statement)
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		return strings.Join(row, " ")
	}
	run := func(program string, args ...string) {
		t.Helper()
		if _, err := s.install.run(t.Context(), program, args...); err != nil {
			t.Fatal(err)
		}
	}

	sql("ALTER SYSTEM SET archive_mode = on")
	sql("ALTER SYSTEM SET archive_command = 'cp %p " + archive + "/part && mv " + archive + "/part " + archive + "/%f'") // after a kill, the server archives a file again
	if _, err := s.HaltReplication(t.Context()); err != nil {                                                            // it was writable, so this starts it again
		t.Fatal(err)
	}
	p, _ := s.process.postmaster()
	if err := s.Promote(t.Context(), 2, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	run("pg_basebackup", "-D", backup, "-c", "fast", "-h", p.sockets, "-p", p.port)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Promote(t.Context(), 5, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	sql("CREATE TABLE after_promotion ()")
	sql("SELECT pg_create_restore_point('good')")
	sql("DROP TABLE after_promotion")
	segment := sql("SELECT pg_walfile_name(pg_switch_wal())")
	if err := needs.Poll(func() error { _, err := os.Stat(filepath.Join(archive, segment)); return err }); err != nil {
		t.Fatal(err)
	}
	histories, _ := filepath.Glob(archive + "/*.history")
	if len(histories) != 2 {
		t.Errorf("the archive has %v", histories)
	}

	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	options := s.Options
	options.DataDir = backup
	restored := testServer{New(options)}
	*restored.install, restored.data.Owner = *s.install, s.data.Owner
	t.Cleanup(func() {
		restored.Close()
		if err := restored.Kill(); err != nil {
			t.Error(err)
		}
		if text, err := os.ReadFile(filepath.Join(backup, startupLog)); err == nil && t.Failed() {
			t.Logf("the log of the restored server:\n%s", text)
		}
	})
	restored.write(t, "recovery.signal", "")
	if err := s.data.Owner.Chown(filepath.Join(backup, "recovery.signal")); err != nil {
		t.Fatal(err)
	}
	// It has its own socket: the killed server can have left the lock of another one.
	run("pg_ctl", "start", "-w", "-D", backup, "-l", filepath.Join(backup, startupLog), "-o", fmt.Sprintf(
		"-p %s -k %s -c listen_addresses= -c archive_mode=off -c restore_command='cp %s/%%f %%p' -c recovery_target_timeline=5 -c recovery_target_name=good -c recovery_target_action=promote", p.port, backup, archive))
	if err := needs.Poll(func() error { // until its recovery has ended
		row, err := restored.SQL(t.Context(), "SELECT pg_is_in_recovery()::text")
		if err == nil && row[0] != "false" {
			err = errors.New("it is still being restored")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	isRestored := func() bool {
		t.Helper()
		st, err := restored.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return st.Restored
	}
	if st, err := restored.Poll(t.Context()); err != nil || !st.Restored || !st.StoppedAtTarget {
		t.Errorf("only the history shows the restore: %+v, %v", st, err)
	}
	restored.write(t, "recovery.signal", "") // it stays if systemd has started the server as a replica
	if !isRestored() {
		t.Error("a daemon would replace what was restored")
	}
	for _, told := range []struct {
		promotion uint64
		streams   bool
		follows   bool
	}{{5, true, false}, {6, false, true}, {0, true, true}, {0, false, false}} {
		st := database.Status{SourceTimeline: told.promotion, Streaming: told.streams, History: database.History{Position: database.Position{Timeline: 6}}}
		if restored.backup.followsChosen(st) != told.follows {
			t.Errorf("a replica of a restored server, %+v: its data count: %v", told, !told.follows)
		}
	}
	if err := needs.Poll(func() error { return restored.Choose(t.Context(), "") }); err != nil || isRestored() {
		t.Errorf("an operator has chosen the restored data, and they do not count: %v", err)
	}
	row, err := restored.SQL(t.Context(), "SELECT count(*)::text FROM pg_class WHERE relname = 'after_promotion'")
	if err != nil || row[0] != "1" {
		t.Errorf("the restored backup has %v tables, %v", row, err)
	}
}
