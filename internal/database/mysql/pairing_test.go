package mysql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/rules"
	"murakumo/internal/testkit/needs"
)

// TestMissingDisk: a replica has its data on one disk and its binary log on another. It starts without the first one, copies the data, and replaces
// the log. Then the disk is back, and its data lack what was confirmed meanwhile.
func TestMissingDisk(t *testing.T) {
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	two.Stop()
	s := two.Server.(testServer)
	logs := filepath.Join(s.StateDir, "logs")
	if err := errors.Join(os.Mkdir(logs, 0o700), s.dir.Owner.Chown(logs)); err != nil {
		t.Fatal(err)
	}
	s.install.binlog = filepath.Join(logs, "bin")
	two.Start()
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := one.Confirmed(0, 3)
	reboot := func(what string, change func() error) {
		t.Helper()
		t.Log(what)
		two.Stop()
		kill(t, s)
		if err := change(); err != nil {
			t.Fatal(err)
		}
		two.Start()
		c.AwaitSettled(0)
	}

	reboot("an earlier release has noted nothing", func() error { return errors.Join(os.Remove(s.binlog.dataIDFile()), os.Remove(s.binlog.logIDFile())) })
	if kept := s.dir.AsideDirs(); len(kept) > 0 {
		t.Fatalf("the upgrade has copied the data, and kept %v", kept)
	}
	if err := s.binlog.canWrite(s.binlog.externalPath()); err != nil || !datadir.Exists(s.binlog.logIDFile()) {
		t.Fatalf("the log has no copy ID after a test of its directory: %v", err)
	}
	disk, other := s.DataDir+".disk", s.DataDir+".other"
	reboot("the disk of the data is missing", func() error {
		return errors.Join(os.Rename(s.DataDir, disk), os.Mkdir(s.DataDir, 0o700), s.dir.Owner.Chown(s.DataDir))
	})
	rows = append(rows, one.Confirmed(10, 3)...)
	reboot("the disk is back", func() error { return errors.Join(os.Rename(s.DataDir, other), os.Rename(disk, s.DataDir)) })
	rows = append(rows, one.Confirmed(20, 3)...)
	if kept := s.dir.AsideDirs(); len(kept) != 1 {
		t.Errorf("the data of the disk were not kept: %v", kept)
	}
	x, err := s.Examine(t.Context())
	if err != nil || len(x.Earlier) != 3 || !datadir.Exists(filepath.Join(x.Earlier[1], "bin.index")) {
		t.Errorf("two copies have deleted binary logs, and kept %v: %v", x.Earlier, err)
	}
	if s.install.maria { // MySQL starts without the setting
		t.Log("the server does not start with a copy, again and again")
		mistake := filepath.Join(filepath.Dir(s.install.optionFile), "mistake.cnf")
		if err := os.WriteFile(mistake, []byte("[mysqld]\nmistake = 1\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			run := two.Runner.State().Process.LastTaskID
			two.Runner.Rebuild()
			if err := needs.Poll(func() error {
				if st := two.Runner.State(); st.Process.LastTaskID == run || st.Task.Kind != rules.NoTask || !strings.Contains(st.Recovery.CopyError, "mistake") {
					return fmt.Errorf("%v: %s", st, st.Recovery.CopyError)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Remove(mistake); err != nil {
			t.Fatal(err)
		}
		two.Runner.Rebuild()
		c.AwaitSettled(0)
		if x, err := s.Examine(t.Context()); err != nil || len(x.Earlier) != 5 {
			t.Errorf("it keeps what copies have left that failed: %v, %v", x.Earlier, err)
		}
	}

	t.Log("the disk of the log is missing")
	two.Stop()
	missing := func(what string) {
		t.Helper()
		if r, err := s.HaltReplication(t.Context()); !missingLog.In(problem.FaultsIn(err)) || !strings.Contains(err.Error(), "mount its disk") {
			t.Errorf("%s: nobody knows how far its data go, and it reports %v: %v", what, r.Position, err)
		}
	}
	kill(t, s)
	if err := os.Rename(logs, logs+".disk"); err != nil {
		t.Fatal(err)
	}
	missing("the server cannot write there")
	if s.install.maria { // MySQL has its transactions in a table, too
		if err := errors.Join(os.Mkdir(logs, 0o700), s.dir.Owner.Chown(logs)); err != nil {
			t.Fatal(err)
		}
		s.begin(t)
		missing("systemd has started the server")
	}
	if err := errors.Join(os.RemoveAll(logs), os.Rename(logs+".disk", logs)); err != nil {
		t.Fatal(err)
	}
	two.Start()
	c.AwaitSettled(0)
	rows = append(rows, one.Confirmed(30, 3)...)

	t.Log("the disk of the data was missing, and the host with the newer ones is lost")
	c.Cut(0)
	two.Stop()
	kill(t, s)
	if err := errors.Join(one.Server.Kill(), s.binlog.writeCopyID(s.binlog.logIDFile(), "another")); err != nil {
		t.Fatal(err)
	}
	two.Start()
	if err := c.Try(1); err == nil || !strings.Contains(err.Error(), "delete "+s.binlog.logIDFile()) {
		t.Errorf("the last data are refused without a way out: %v", err)
	}
	if err := os.Remove(s.binlog.logIDFile()); err != nil {
		t.Fatal(err)
	}
	c.Take(1)
	c.Expect(1, rows, all)
}
