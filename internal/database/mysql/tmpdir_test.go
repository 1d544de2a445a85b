package mysql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// TestUnwritableTmpdir: no server can write to its tmpdir, which ordinary clients do not notice. Nor do
// polls, a switchover and a failover past the lock of a backup. Operators get a warning.
func TestUnwritableTmpdir(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	needs.Program(t, *program, "mariadb-server")
	c := servertest.New(t, 3, 1, func(p servertest.Location) servertest.Server {
		dir := filepath.Join(p.Dir, "tmp")
		if err := errors.Join(os.Mkdir(dir, 0o777), os.Chmod(dir, 0o777)); err != nil {
			t.Fatal(err)
		}
		// With so little memory, even the list of privileges would go to disk.
		options := []string{"tmpdir = " + dir, "tmp_table_size = 16K", "max_heap_table_size = 16K"}
		if p.First { // it starts before the daemon has written its option file
			options = append(options, choose(isMariaDB(*program), "slave", "replica")+"_load_tmpdir = "+p.Dir)
		}
		return newServer(t, *program, p, options...)
	})
	server := func(i int) testServer { return c.Hosts[i].Server.(testServer) }
	c.Take(0)
	c.AwaitSettled(0)
	c.Hosts[0].Must("CREATE DATABASE test", "CREATE TABLE test.numbers (n int PRIMARY KEY)",
		"SET GLOBAL event_scheduler = ON", "CREATE TABLE test.ticks (id int AUTO_INCREMENT PRIMARY KEY, server bigint)",
		"CREATE EVENT test.tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO test.ticks (server) VALUES (@@server_id)")
	ticks(t, c.Hosts[0])
	for i := range c.Hosts {
		if err := os.Chmod(filepath.Join(server(i).StateDir, "tmp"), 0o755); err != nil {
			t.Fatal(err)
		}
		if _, err := server(i).Poll(t.Context()); err != nil {
			t.Fatalf("the poll of host %d fails: %v", i, err)
		}
		server(i).expectTmpdir(t, "permission denied")
	}
	rows := c.Hosts[0].Confirmed(0, 5)

	t.Log("a switchover")
	c.Hosts[0].Runner.Leave(rules.Leave{Planned: true})
	if err := <-c.Hosts[0].Ended; err != nil {
		t.Fatal(err)
	}
	c.Take(1)
	c.AwaitSettled(1)
	ticks(t, c.Hosts[1])

	t.Log("a failover")
	c.Hosts[2].Stop()
	server(2).backup(t)
	rows = append(rows, c.Hosts[1].Confirmed(10, 5)...)
	kill(t, server(1))
	c.Hosts[2].Start()
	c.Take(2)
	ticks(t, c.Hosts[2])
	c.Expect(2, append(rows, c.Hosts[2].Confirmed(20, 5)...), all)
}

// TestFullTmpdir: the warning begins when the tmpdir is full, and ends when it has room.
func TestFullTmpdir(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	needs.Program(t, *program, "mariadb-server")
	var dir string
	c := servertest.New(t, 1, 0, func(p servertest.Location) servertest.Server {
		dir = filepath.Join(p.Dir, "tmp")
		if err := errors.Join(os.Mkdir(dir, 0o755), syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=8m")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
		return newServer(t, *program, p, "tmpdir = "+dir)
	})
	c.Take(0)
	s := c.Hosts[0].Server.(testServer)
	ballast := filepath.Join(dir, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 9<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	if _, err := s.Poll(t.Context()); err != nil {
		t.Fatalf("the poll fails: %v", err)
	}
	s.expectTmpdir(t, "no space left on device")
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	if x, err := s.Examine(t.Context()); err != nil || x.Mistake.Any() {
		t.Errorf("the tmpdir has room: %q, %v", x.Mistake.String(), err)
	}
}

// expectTmpdir expects the warning about the tmpdir, with its path and an error of the system.
func (s testServer) expectTmpdir(t *testing.T, reason string) {
	t.Helper()
	x, err := s.Examine(t.Context())
	want := fmt.Sprintf("cannot write to its tmpdir %s/tmp: %s", s.StateDir, reason)
	if err != nil || !strings.Contains(x.Mistake.String(), want) {
		t.Errorf("got %q, %v; want %q", x.Mistake.String(), err, want)
	}
}
