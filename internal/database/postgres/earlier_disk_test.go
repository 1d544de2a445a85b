package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestEarlierDisk: a host starts without the disk of its data, and copies them to another one. With its own disk again, it lacks what it has confirmed since then.
func TestEarlierDisk(t *testing.T) {
	t.Parallel()
	const all = "SELECT string_agg(n::text, ',' ORDER BY n) FROM test.numbers"
	c := newCluster(t, 2, 1)
	one, two := c.Hosts[0], c.Hosts[1]
	s := two.Server.(testServer)
	two.Stop()
	s.StateDir = filepath.Join(s.StateDir, "missing") // the daemon cannot write into its directory, which costs no copy
	s.data.StateDir = s.StateDir
	two.Start()
	c.Take(0)
	c.AwaitSettled(0)
	one.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := one.Confirmed(0, 3)
	disk, other := s.DataDir+".disk", s.DataDir+".other"
	two.Stop()
	if err := errors.Join(s.Kill(), os.Rename(s.DataDir, disk), os.Mkdir(s.DataDir, 0o755)); err != nil {
		t.Fatal(err)
	}
	two.Start()
	c.AwaitSettled(0)
	rows = append(rows, one.Confirmed(10, 3)...)
	newer, err := one.Server.Poll(t.Context())
	if err := errors.Join(err, needs.Poll(func() error {
		if mark := two.Runner.State().Data.Watermark; mark.Confirmed.Compare(newer.Position) < 0 {
			return fmt.Errorf("it has stored %+v", mark)
		}
		return nil
	})); err != nil {
		t.Fatal(err)
	}

	t.Log("both hosts lose power. One comes back, with its own disk")
	c.Cut(0)
	one.Stop()
	two.Stop()
	if err := errors.Join(one.Server.Kill(), s.Kill(), os.Rename(s.DataDir, other), os.Rename(disk, s.DataDir)); err != nil {
		t.Fatal(err)
	}
	two.Start()
	if err := c.Try(1); err == nil {
		t.Error("it takes over with data that lack confirmed rows")
	}
	if j := two.Runner.State().Data.Assessment; !strings.Contains(j.Why, "its data have gone back") {
		t.Errorf("it says %+v", j)
	}

	t.Log("an earlier release has stored no position, but noted its copy")
	if err := errors.Join(os.Mkdir(s.StateDir, 0o755), os.WriteFile(s.data.CopyFile(), fmt.Appendln(nil, newer.SystemID, newer.Timeline, lsn(newer.Offset)), 0o600)); err != nil {
		t.Fatal(err)
	}
	if st, err := s.reconciled(t); err != nil || !st.Empty || !strings.Contains(st.Unready.String(), s.data.CopyFile()) || s.data.Copied() == "" {
		t.Errorf("the earlier data count, or will: %+v, %v", st, err)
	}

	t.Log("the other host is back")
	one.Start()
	c.Heal()
	c.Take(0)
	c.AwaitSettled(0)
	rows = append(rows, one.Confirmed(20, 3)...)
	c.Take(1)
	c.Expect(1, rows, all)
	if note := s.data.Copied(); note != "" {
		t.Errorf("the note stays: %s", note)
	}
}
