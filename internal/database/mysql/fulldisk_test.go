package mysql

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/servertest"
	"murakumo/internal/testkit/needs"
)

// TestDiskWasFull: the disk of the binary log is full for a moment. MariaDB then commits nothing for a
// minute, although it answers and its disk takes writes. Operators read that clients cannot write, and why.
func TestDiskWasFull(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	needs.Program(t, *program, "mariadb-server")
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does")
	}
	const size = 8 << 20 // of the disk
	var disk string
	c := servertest.New(t, 1, 0, func(p servertest.Location) servertest.Server {
		disk = filepath.Join(p.Dir, "logs")
		if err := errors.Join(os.Mkdir(disk, 0o755), syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=8m")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) })
		return newServer(t, *program, p, "log_bin = "+disk+"/log")
	})
	c.Take(0)
	primary := c.Hosts[0]
	primary.Must("CREATE DATABASE test", "CREATE TABLE test.texts (t char(1))")
	server := primary.Server.(testServer)

	ballast := filepath.Join(disk, "ballast")
	if err := os.WriteFile(ballast, make([]byte, size), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer cancel(nil)
	client.Go(func() {
		for ctx.Err() == nil { // the last block of the log has room for a few
			if _, err := server.SQL(ctx, "INSERT INTO test.texts VALUES ('x')"); err != nil {
				cancel(err)
			}
		}
	})
	await(t, "a commit waits", func() bool {
		if err := context.Cause(ctx); err != nil {
			t.Fatal(err)
		}
		return server.must(t, "SELECT count(*) FROM information_schema.processlist WHERE state LIKE '%free space'") == "1"
	})
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	await(t, "the host reports the outage", func() bool {
		summary := primary.Runner.State().Summary(primary.Runner.Config)
		return slices.ContainsFunc(dbreport.Problems("db", dbreport.Host{Summary: summary}), func(p problem.Problem) bool {
			return p.Harm() == problem.AllClients && sleepsAfterFullDisk.In(p.Faults)
		})
	})
}
