package postgres

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database"
)

// The primary is idle, so nothing has shown that a replica acknowledges nothing. PostgreSQL would wait for
// it until wal_sender_timeout, and clients with it.
func TestStopLeavesStuckReplica(t *testing.T) {
	t.Parallel()
	for name, hosts := range map[string]int{"another one works": 3, "it is the only one": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, hosts, 1)
			c.Take(0)
			c.AwaitSettled(0)
			first, stuck := c.Hosts[0], c.Hosts[hosts-1]
			first.Must("ALTER SYSTEM SET wal_sender_timeout = 0", "SELECT pg_reload_conf()")
			receiver, err := stuck.SQL("SELECT pid::text FROM pg_stat_wal_receiver")
			pid, _ := strconv.Atoi(receiver)
			if err != nil || pid <= 0 {
				t.Fatalf("the WAL receiver is %q: %v", receiver, err)
			}
			stuck.Stop() // it would connect again
			first.Stop()
			if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
			defer syscall.Kill(pid, syscall.SIGCONT)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := first.Server.Stop(ctx); err != nil {
				t.Error(err)
			}
		})
	}
}

// Only a checkpoint that the server has tried to write can keep a primary from moving.
func TestFailedCheckpoint(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	c.Take(0)
	primary := c.Hosts[0]
	server := primary.Server.(interface{ Checkpoint(context.Context) error })
	data, err := primary.SQL("SHOW data_directory")
	if err := errors.Join(err, server.Checkpoint(t.Context())); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(data, "pg_logical", "snapshots")); err != nil {
		t.Fatal(err)
	}
	if err := server.Checkpoint(t.Context()); !errors.Is(err, database.ErrCheckpointFails) {
		t.Errorf("without a directory that it needs: %v", err)
	}
	primary.Stop()
	if err := primary.Server.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := server.Checkpoint(t.Context()); err == nil || errors.Is(err, database.ErrCheckpointFails) {
		t.Errorf("without a login: %v", err)
	}
}
