package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
)

// replace puts a script in the place of one of the server's programs. REAL in it is the directory with all of them.
func (s testServer) replace(t *testing.T, program, script string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil { // the server runs as another user
		t.Fatal(err)
	}
	for _, p := range []string{"pg_basebackup", "pg_controldata", "pg_ctl", "pg_rewind", "pg_waldump", "postgres"} {
		if err := os.Symlink(filepath.Join(s.install.programs, p), filepath.Join(dir, p)); err != nil {
			t.Fatal(err)
		}
	}
	file := filepath.Join(dir, program)
	script = "#!/bin/sh\n" + strings.ReplaceAll(script, "REAL", s.install.programs) + "\n"
	if err := errors.Join(os.Remove(file), os.WriteFile(file, []byte(script), 0o755)); err != nil {
		t.Fatal(err)
	}
	s.install.programs = dir
}

// newRepair returns a cluster whose second host is the primary. The first one is cut off, does not run, and has a row that the primary lacks.
// Then it carries out the statements. rows are those that were confirmed.
func newRepair(t *testing.T, statements ...string) (c *servertest.Cluster, from database.Source, rows []string) {
	c = newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	from, rows = diverge(t, c, statements...)
	return c, from, rows
}

// diverge does that to a cluster whose second host follows the first one.
func diverge(t *testing.T, c *servertest.Cluster, statements ...string) (from database.Source, rows []string) {
	first, second := c.Hosts[0], c.Hosts[1]
	first.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows = first.Confirmed(0, 1)
	first.Stop()
	second.Stop()
	if _, err := second.Server.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	first.Insert(10, 1) // no replica confirms it
	first.Must(statements...)
	first.Server.(testServer).signalAll(t, "", syscall.SIGKILL)
	c.Cut(0)
	second.Start()
	c.Take(1)
	from, err := second.Runner.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return from, rows
}

// TestRepeatedRepair: a repair can succeed after others have failed, for example because the network did. With strict, no commit is confirmed
// until then, so the repair must not depend on one.
func TestRepeatedRepair(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	first := c.Hosts[0]
	c.Take(0)
	c.AwaitSettled(0)
	c.SetStrict()
	first.Must("CREATE TABLE pages WITH (fillfactor = 10) AS SELECT repeat('x', 500) FROM generate_series(1, 1000)") // PostgreSQL's own checkpoint takes 100 ms for each
	from, rows := diverge(t, c)
	server := first.Server.(testServer)
	programs, all := server.install.programs, server.DataDir+".rewound"

	t.Log("the WAL cannot be kept")
	if err := os.Mkdir(all, 0o700); err != nil { // of root
		t.Fatal(err)
	}
	if _, _, err := server.Repair(t.Context(), from); err == nil || !strings.HasSuffix(err.Error(), "of postgres with the mode 700 at "+all) || server.data.IsIncomplete(repairing) {
		t.Fatalf("a repair ends with: %v", err)
	}
	if err := server.data.Owner.Chown(all); err != nil {
		t.Fatal(err)
	}

	t.Log("pg_rewind fails")
	server.replace(t, "pg_rewind", "echo 'pg_rewind: error: could not find common ancestor' >&2; exit 1")
	if _, discarded, err := server.Repair(t.Context(), from); !errors.Is(err, database.ErrNeedsCopy) || !strings.HasPrefix(discarded, "1 transaction") || len(server.data.AsideDirs()) > 0 {
		t.Fatalf("a repair that only a copy can replace discards %q: %v", discarded, err)
	}
	server.install.programs = programs
	var rewound, size uint64
	server.OnProgress = func(done, total uint64) { rewound, size = done, total }
	for _, script := range []string{"exit 1", `REAL/pg_rewind "$@"; exit 1`} { // the last one has done its work
		server.replace(t, "pg_rewind", script)
		if _, _, err := server.Repair(t.Context(), from); err == nil || !strings.Contains(err.Error(), "pg_rewind: exit status 1") {
			t.Fatalf("a repair ends with: %v", err)
		}
		server.install.programs = programs
	}
	if rewound == 0 || rewound != size {
		t.Errorf("pg_rewind has reported %d of %d bytes", rewound, size)
	}
	c.Heal()
	first.Start()
	c.AwaitSettled(1)
	c.Expect(0, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")
	if kept, _ := filepath.Glob(all + "/*"); len(kept) != 1 { // the pattern is valid
		t.Errorf("the attempts have kept %v", kept)
	} else if x, err := server.Examine(t.Context()); err != nil || !slices.Equal(x.Earlier, kept) {
		t.Errorf("--doctor names %v: %v", x.Earlier, err)
	}
}

// TestUncountedRepair: without a pg_waldump that works, a repair is reported all the same. So is one
// whose first attempt has failed after it had removed the transactions.
func TestUncountedRepair(t *testing.T) {
	t.Parallel()
	c, from, _ := newRepair(t)
	server := c.Hosts[0].Server.(testServer)
	own, err := server.repairer.stopForRewind(t.Context(), from)
	if err != nil {
		t.Fatal(err)
	}
	programs := server.install.programs
	server.replace(t, "pg_waldump", "echo 'error while loading shared libraries' >&2; exit 127")
	if removed := server.repairer.describeDiverged(t.Context(), own, from.History); removed.count == 0 {
		t.Error("a pg_waldump that fails has found no transaction")
	}

	server.install.programs = programs
	server.replace(t, "pg_rewind", `REAL/pg_rewind "$@"; exit 1`)
	if err := os.Remove(server.install.programs + "/pg_waldump"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := server.Repair(t.Context(), from); err == nil {
		t.Fatal("pg_rewind has not failed")
	}
	server.install.programs = programs
	_, discarded, err := server.Repair(t.Context(), from)
	if err != nil || !strings.HasPrefix(discarded, "an unknown number of transactions") || server.Discarded() != 1 {
		t.Fatalf("discarded: %q, counted as %d: %v", discarded, server.Discarded(), err)
	}
	expectKept(t, server, discarded)
	if all := server.Problems(false); len(all) != 1 || all[0].Code != uncounted.Code {
		t.Errorf("problems: %v", all)
	}
}

// expectKept runs the command in the message about discarded transactions. It has to show the INSERT and its commit.
func expectKept(t *testing.T, s testServer, discarded string) (dir string) {
	t.Helper()
	_, command, _ := strings.Cut(strings.TrimSuffix(discarded, ")"), "their WAL is kept: ")
	command, place, _ := strings.Cut(command, " in ")
	dir, _, _ = strings.Cut(place, ", ")
	words := strings.Fields(command)
	if len(words) < 3 || strings.Contains(command, dir) {
		t.Fatalf("discarded: %s", discarded)
	}
	list := s.install.command(t.Context(), words[0], words[1:]...)
	list.Dir = dir
	out, _ := list.CombinedOutput() // it ends with an error at the end of the log
	if _, after, _ := strings.Cut(string(out), "desc: INSERT"); !strings.Contains(after, "desc: COMMIT") {
		t.Errorf("%s:\n%s", command, out)
	}
	return dir
}

// TestInterruptedRepair: pg_rewind replaces the log of this host, too. If it is interrupted, another attempt would not know what to copy.
func TestInterruptedRepair(t *testing.T) {
	t.Parallel()
	c, from, rows := newRepair(t)
	first := c.Hosts[0]
	server := first.Server.(testServer)
	programs := server.install.programs
	server.replace(t, "pg_rewind", `ulimit -f 64; REAL/pg_rewind "$@"; exit 1`) // it ends with its first large file
	if _, _, err := server.Repair(t.Context(), from); err == nil || !strings.Contains(err.Error(), "pg_rewind: exit status 1") {
		t.Fatalf("a repair ends with: %v", err)
	}
	server.install.programs = programs
	if _, _, err := server.Repair(t.Context(), from); !errors.Is(err, database.ErrNeedsCopy) || !strings.HasSuffix(err.Error(), "was interrupted") {
		t.Fatalf("the next attempt starts the server with what pg_rewind has left: %v", err)
	}
	c.Heal()
	first.Start()
	c.AwaitSettled(1)
	c.Expect(0, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")
	if aside, _ := filepath.Glob(server.DataDir + ".before-*"); len(aside) != 1 { // the pattern is valid
		t.Errorf("the earlier data are in %v", aside)
	}

	t.Log("the server does not start with what a repair has left")
	first.Stop()
	if err := server.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = server.data.WithMarker(repairing, func() error { return errors.New("it has failed") })
	if err := server.data.Write(server.DataDir+"/backup_label", "START WAL LOCA"); err != nil {
		t.Fatal(err)
	}
	if _, err := server.repairer.stopForRewind(t.Context(), from); !errors.Is(err, database.ErrNeedsCopy) {
		t.Fatalf("the repair would be repeated for ever: %v", err)
	}
	first.Start()
	c.AwaitSettled(1)
}

// TestRepairWithoutLog: a host has its log since a checkpoint after the promotion of another one only, because its last copy is newer than that, or because it
// has written much. pg_rewind cannot go back then, and never will.
func TestRepairWithoutLog(t *testing.T) {
	t.Parallel()
	c, _, rows := newRepair(t, "SELECT pg_switch_wal()::text", "CHECKPOINT")
	first := c.Hosts[0]
	server := first.Server.(testServer)
	out, err := server.install.run(t.Context(), "pg_controldata", server.DataDir)
	_, needed, _ := strings.Cut(out, "REDO WAL file:")
	needed, _, _ = strings.Cut(strings.TrimSpace(needed), "\n")
	files, err2 := filepath.Glob(server.DataDir + "/pg_wal/0000*[0-9A-F]")
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if filepath.Base(f) < needed {
			if err := os.Remove(f); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.Heal()
	first.Start()
	c.AwaitSettled(1)
	c.Expect(0, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")
	if aside, _ := filepath.Glob(server.DataDir + ".before-*"); len(aside) != 1 { // the pattern is valid
		t.Errorf("the earlier data are in %v", aside)
	}
}

// TestShortPromotion: a host that was promoted and died before its first checkpoint can be repaired. pg_rewind before PostgreSQL 16 takes
// its log for that of the timeline before.
func TestShortPromotion(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	first, second := c.Hosts[0], c.Hosts[1]
	server := second.Server.(testServer)
	c.Take(0)
	c.AwaitSettled(0)
	first.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	both := first.Runner.State().AsPrimary.SyncGroup
	first.Stop()
	second.Stop()
	r, err := server.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.Forge(func(n *rules.Topology) { // as its daemon would
		n.Timeline = r.Timeline + 5
		n.Lineage.Promotions = append(slices.Clip(n.Lineage.Promotions), rules.Promotion{Timeline: n.Timeline, From: r.Position})
	})
	lacksTimeline := !promotionAwaitsCheckpointer(t, second)
	if lacksTimeline {
		server.signalAll(t, "checkpointer", syscall.SIGSTOP)
	}
	if err := server.Promote(t.Context(), r.Timeline+5, both); err != nil {
		t.Fatal(err)
	}
	second.Insert(0, 1) // no replica confirms it
	server.signalAll(t, "", syscall.SIGKILL)
	first.Server.(testServer).signalAll(t, "", syscall.SIGKILL)
	// The first attempt is interrupted. Whatever it leaves may not count.
	server.replace(t, "postgres", fmt.Sprintf(`if test "$1" = --single; then ls %s/*.%s || exit; mkdir %s/interrupted && exit 1; fi; exec REAL/postgres "$@"`,
		server.StateDir, repairing, server.install.config))
	c.Cut(1)
	first.Start()
	second.Start()
	c.Take(0)
	rows := first.Insert(10, 1)
	c.Heal()
	c.AwaitSettled(0)
	c.Expect(1, rows, "SELECT string_agg(n::text, ',') FROM test.numbers")
	if _, err := os.Stat(filepath.Join(server.install.config, "interrupted")); lacksTimeline && err != nil {
		t.Errorf("no attempt has written the timeline, which pg_rewind needs before PostgreSQL 16: %v", err)
	}
	what := <-c.Discarded
	if what[:2] != "1 " {
		t.Errorf("discarded: %s", what)
	}
	if _, err := os.Stat(filepath.Join(expectKept(t, server, what), filepath.Base(server.backup.timelines.path(r.Timeline+5)))); err != nil {
		t.Error(err)
	}
	if aside, _ := filepath.Glob(server.DataDir + ".before-*"); len(aside) > 0 { // the pattern is valid
		t.Errorf("the host was not repaired, but got a copy: %v", aside)
	}
}
