package postgres

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestConfirm: when Confirm has returned, commits wait for the replicas that it was told, whatever the server was busy with.
func TestConfirm(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	second, third := netip.MustParseAddr("127.0.9.2"), netip.MustParseAddr("127.0.9.3")
	alone := database.SyncGroup{Hosts: []netip.Addr{s.Self}}
	groupWith := func(h netip.Addr) database.SyncGroup {
		return database.SyncGroup{Hosts: []netip.Addr{s.Self, h}, Acks: 1}
	}
	within := func(limit time.Duration) context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		t.Cleanup(cancel)
		return ctx
	}
	confirm := func(g database.SyncGroup) {
		t.Helper()
		if err := s.SetSyncGroup(t.Context(), 1, g); err != nil {
			t.Fatal(err)
		}
		if st, err := s.Poll(t.Context()); err != nil || st.SyncGroup.Acks != g.Acks || !slices.Equal(st.SyncGroup.Hosts, g.Hosts) {
			t.Errorf("commits wait for %v, and a look returns %v, %v", g, st.SyncGroup, err)
		}
	}
	commits := 0
	// wait returns when a commit waits. Its result comes later.
	wait := func() chan error {
		t.Helper()
		commits++
		text, done := fmt.Sprint("commit ", commits), make(chan error, 1)
		go func() {
			_, err := s.SQL(t.Context(), "SELECT pg_logical_emit_message(true, '', '"+text+"')")
			done <- err
		}()
		if err := needs.Poll(func() error {
			select {
			case err := <-done:
				t.Fatalf("no replica has %s, and it ends with: %v", text, err)
			default:
			}
			row, err := s.SQL(t.Context(), "SELECT (count(*) > 0)::text FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE '%"+text+"%'")
			if err == nil && row[0] != "true" {
				err = errors.New("the commit has not begun")
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		return done
	}
	confirm(alone)

	t.Log("one process tells all others that they have to wait, and it stands still")
	s.signalAll(t, "checkpointer", syscall.SIGSTOP)
	if err := s.SetSyncGroup(within(time.Second), 1, groupWith(second)); err == nil {
		t.Error("commits count as confirmed by replicas, and do not wait for them yet")
	}
	s.signalAll(t, "checkpointer", syscall.SIGCONT)
	confirm(groupWith(second))

	t.Log("a script against slow queries cancels the commit of the daemon")
	proved := make(chan error, 1)
	go func() { proved <- s.TestCommit(t.Context()) }()
	if err := needs.Poll(func() error {
		row, err := s.SQL(t.Context(), "SELECT count(pg_cancel_backend(pid))::text FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'SET synchronous_commit%'")
		if err == nil && row[0] == "0" {
			err = errors.New("the commit does not wait yet")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	if err := <-proved; err == nil {
		t.Error("there is no replica, and a commit counts as confirmed")
	}
	s.background.Wait()
	wait()

	t.Log("a call is given up before the server reads its settings")
	late, err := s.local.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	p, _ := s.process.postmaster()
	_ = syscall.Kill(p.pid, syscall.SIGSTOP)
	if err := s.limits.settings.set(t.Context(), late, "synchronous_standby_names", ""); err == nil {
		t.Error("a server that stands still has read its settings")
	}
	late.close()
	_ = syscall.Kill(p.pid, syscall.SIGCONT)
	confirm(groupWith(second))
	wait()

	t.Log("a call is given up before the server carries out a change")
	if late, err = s.local.connect(t.Context()); err == nil {
		err = late.lockSettings(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	pid := int(late.conn.PID())
	_ = syscall.Kill(pid, syscall.SIGSTOP)
	if _, err := late.row(within(100*time.Millisecond), "ALTER SYSTEM SET synchronous_standby_names = ''"); err == nil {
		t.Error("a process that stands still has changed a setting")
	}
	if err := s.SetSyncGroup(within(time.Second), 1, groupWith(third)); err == nil {
		t.Error("a call has succeeded, and an earlier one can still undo it")
	}
	_ = syscall.Kill(pid, syscall.SIGCONT)
	confirm(groupWith(third))
	first := wait()

	t.Log("the second host has what a commit waits for, and counts from now on")
	log := filepath.Join(s.StateDir, "received")
	if err := errors.Join(os.Mkdir(log, 0o700), s.data.Owner.Chown(log)); err != nil {
		t.Fatal(err)
	}
	replica := s.install.command(t.Context(), "pg_receivewal", "-D", log, "--synchronous", "--status-interval=0", "-d", fmt.Sprintf("host=%s port=%s application_name=%s", p.sockets, p.port, replicaName(second, 1)))
	if err := replica.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = replica.Process.Kill(); _ = replica.Wait() })
	if err := needs.Poll(func() error {
		row, err := s.SQL(t.Context(), "SELECT (count(*) > 0)::text FROM pg_stat_replication WHERE flush_lsn = pg_current_wal_flush_lsn()")
		if err == nil && row[0] != "true" {
			err = errors.New("it has not received everything yet")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	confirm(groupWith(second))
	select {
	case err := <-first:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("the commit still waits")
	}
}
