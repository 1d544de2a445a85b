package postgres

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestSmartShutdown: a server waits for the end of one session. It refuses new clients, and still answers the poll.
func TestSmartShutdown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ isPrimary, clientLeaves bool }{{isPrimary: true}, {isPrimary: true, clientLeaves: true}, {}} {
		isPrimary := c.isPrimary
		s := newSingle(t)
		if isPrimary {
			s.restart(t, 2)
		} else if _, err := s.HaltReplication(t.Context()); err != nil {
			t.Fatal(err)
		}
		await := func(is func(database.Status) bool) {
			t.Helper()
			if err := needs.Poll(func() error {
				if st, err := s.Poll(t.Context()); err != nil || !is(st) {
					return fmt.Errorf("primary: %t, status %+v, error %v", isPrimary, st, err)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		await(func(st database.Status) bool { return st.Up && st.Writable == isPrimary && st.ShutsDown == "" })
		client := s.application(t, s.data.Owner.Name, "postgres")
		p, _ := s.process.postmaster()
		if err := syscall.Kill(p.pid, syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if !isPrimary {
			await(func(st database.Status) bool { return !st.Up })
			continue
		}
		await(func(st database.Status) bool { return st.Writable && strings.Contains(st.ShutsDown, "57P03") })
		if c.clientLeaves { // as in a pause, nobody stops the server. It does not wait for the poll, which is a WAL sender
			client.close()
			if err := needs.Poll(func() error {
				_, _ = s.Poll(t.Context()) // it can fail while the server ends
				if _, running := s.process.postmaster(); running {
					return errors.New("the shutdown does not end")
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err := s.Stop(t.Context()); err != nil {
			t.Errorf("the shutdown cannot be completed: %v", err)
		}
		await(func(st database.Status) bool { return !st.Up })
	}
}

// A server whose postmaster.pid is gone still serves clients for a while. The poll does not say that it has ended.
func TestRemovedPIDFile(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.restart(t, 2)
	if st, err := s.Poll(t.Context()); err != nil || !st.Up {
		t.Fatalf("status %+v, error %v", st, err)
	}
	if err := s.data.Remove(s.data.pidFile()); err != nil {
		t.Fatal(err)
	}
	if st, err := s.Poll(t.Context()); err != nil || st.Up || !pidFileLost.In(st.Unready) {
		t.Errorf("status %+v, error %v", st, err)
	}
}
