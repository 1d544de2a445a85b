package mysql

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/needs"
)

// TestEarlierDisk: a host starts without the disk of its data and its log, and copies them to another one. With its own disk again, it lacks what it has
// confirmed since then.
func TestEarlierDisk(t *testing.T) {
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	c.Take(0)
	c.AwaitSettled(0)
	c.Take(1) // its data are no copy
	c.AwaitSettled(1)
	two.Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := two.Confirmed(0, 3)
	s := one.Server.(testServer)
	disk, other := s.DataDir+".disk", s.DataDir+".other"
	one.Stop()
	kill(t, s)
	if err := errors.Join(os.Rename(s.DataDir, disk), os.Mkdir(s.DataDir, 0o700), s.dir.Owner.Chown(s.DataDir)); err != nil {
		t.Fatal(err)
	}
	one.Start()
	c.AwaitSettled(1)
	rows = append(rows, two.Confirmed(10, 3)...)
	newest, err := two.Runner.Source(t.Context())
	if err == nil {
		err = needs.Poll(func() error {
			if mark := one.Runner.State().Data.Watermark.Confirmed; !mark.Contains(newest.History) {
				return fmt.Errorf("the mark stays at %v", mark)
			}
			return nil
		})
	}
	if err != nil || s.dir.Copied() != "" {
		t.Fatalf("it has noted the copy %q: %v", s.dir.Copied(), err)
	}

	t.Log("both hosts lose power. One comes back, with its own disk")
	c.Cut(1)
	one.Stop()
	two.Stop()
	kill(t, s)
	if err := errors.Join(two.Server.Kill(), os.Rename(s.DataDir, other), os.Rename(disk, s.DataDir)); err != nil {
		t.Fatal(err)
	}
	one.Start()
	if err := c.Try(0); err == nil || !strings.Contains(err.Error(), "have gone back") {
		t.Errorf("its data lack confirmed rows, and it takes over or does not say why: %v", err)
	}

	t.Log("the other host is back")
	two.Start()
	c.Heal()
	c.Take(1)
	c.AwaitSettled(1)
	rows = append(rows, two.Confirmed(20, 3)...)
	c.Take(0)
	c.Expect(0, rows, all)
}

// leftover plays the note of the last copy, which an earlier release has left in the directory of the daemon.
func (s testServer) leftover(t *testing.T) {
	t.Helper()
	for _, data := range []string{"10", "20"} {
		if err := errors.Join(os.WriteFile(s.dir.CopyFile(), []byte("20\n"), 0o600), s.binlog.writeCopyID(s.binlog.dataIDFile(), data)); err != nil {
			t.Fatal(err)
		}
		s.reconcileAfterPause(t)
		st, err := s.Poll(t.Context())
		if older := data == "10"; err != nil || st.RepairIncomplete != older || datadir.Exists(s.dir.CopyFile()) != older {
			t.Errorf("with the data of copy %s, the note is %q, and the server says %q: %v", data, s.dir.Copied(), st.Unready.String(), err)
		}
	}
}
