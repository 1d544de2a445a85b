package proxy

import (
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/testkit/needs"
	"murakumo/internal/testkit/problemtest"
)

const awaited = "backend-awaited the listener web on HOST waits for its backend"

// TestClientWaitsForBackend: that is a problem long before connect-timeout, and ends when the client resets its connection.
func TestClientWaitsForBackend(t *testing.T) {
	needs.Long(t)
	t.Parallel()
	h := newHarness(t, native)
	c := h.listener(silent(t))
	c.ConnectTimeout = 5 * time.Minute
	h.apply(c)
	began, client := time.Now(), h.dial(c)
	problemtest.Await(t, h.proxy.Problems, awaited)
	if age := time.Since(h.proxy.Problems()[0].Since); age < overdueAfter || age > time.Since(began) {
		t.Errorf("the problem is %v old, and the client came %v ago", age, time.Since(began))
	}
	client.SetLinger(0)
	client.Close()
	problemtest.Await(t, h.proxy.Problems)
}

// TestOverdueConnectionTimesOut: a reload lowers connect-timeout, and the client that waits gets the next backend.
func TestOverdueConnectionTimesOut(t *testing.T) {
	needs.Long(t)
	t.Parallel()
	h := newHarness(t, native)
	c := h.listener(silent(t), echoes(t))
	c.Backends[1].Backup, c.ConnectTimeout = true, 5*time.Minute
	h.apply(c)
	client := h.dial(c)
	problemtest.Await(t, h.proxy.Problems, awaited)
	c.ConnectTimeout = 2 * time.Second
	h.apply(c)
	ping(t, client)
	problemtest.Await(t, h.proxy.Problems, "only-backups timed out", "backend-out timed out")
}

// TestEndOfWaiting: a connection that is still overdue says nothing once a later one has ended.
func TestEndOfWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		b := s.pool.Backends()[0]
		s.connected(b, time.Now())
		time.Sleep(time.Second)
		clientWaits := func() (began time.Time) {
			began = time.Now()
			time.Sleep(overdueAfter)
			s.pool.addOverdue(b, began)
			return began
		}
		wantSince := func(want time.Time) {
			t.Helper()
			if problemtest.Want(t, s.problems, awaited); !t.Failed() && !s.problems()[0].Since.Equal(want) {
				t.Errorf("the problem began at %v, want %v", s.problems()[0].Since, want)
			}
		}
		first := clientWaits()
		second := clientWaits()
		wantSince(first)

		<-s.pool.arranged
		s.connected(b, second)
		problemtest.Want(t, s.problems)
		<-s.pool.arranged // otherwise the next wait would seem to be this one, and get no look

		third := clientWaits()
		wantSince(third)

		s.failed(b, third, syscall.ETIMEDOUT)
		problemtest.Want(t, s.problems, "no-backend timed out", "backend-out timed out")
	})
}
