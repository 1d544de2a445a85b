package proxy

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/problemtest"
)

// TestListenerProblems: a listener without a usable backend has one problem, whatever the reasons are.
func TestListenerProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := config.Proxy{Name: "web", To: config.ProxyAlias{Name: "app"}, MaxConns: 1}
		s := newService(c, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		problemtest.Want(t, s.problems) // the table is not complete yet
		s.populate()
		problemtest.Want(t, s.problems, "no-backend no host serves app")
		s.pool.Update(endpoints(1, 1))
		problemtest.Want(t, s.problems)
		b := s.pool.Backends()
		s.pool.SetSelf(b[0], true)
		problemtest.Want(t, s.problems, "backend-out the listener itself")
		s.pool.SetHealth(b[1], errors.New("status 503"))
		problemtest.Want(t, s.problems, "no-backend status 503", "backend-out the listener itself", "backend-out status 503")
		s.pool.SetHealth(b[1], syscall.ECONNREFUSED)
		if got, want := s.problems()[0].Words("", "").Remedy, "Start the backend "+b[1].Addr.String()+": it refuses connections."; !strings.HasPrefix(got, want) {
			t.Errorf("the remedy is %q, want %q", got, want)
		}
		for err, want := range map[error]string{
			syscall.EADDRNOTAVAIL:            "Look at srv1 itself: it has no free local port",
			unconfirmed{syscall.ENETUNREACH}: "Look at srv1 itself: it has no route",
			syscall.EHOSTUNREACH:             "Repair the backend",
		} {
			s.pool.SetHealth(b[1], err)
			if got := s.problems()[0].Words("srv1", "").Remedy; !strings.HasPrefix(got, want) {
				t.Errorf("%v: the remedy is %q, want %q", err, got, want)
			}
		}
		s.pool.Update(endpoints(1, 1)[1:])
		s.pool.SetHealth(b[1], nil)
		problemtest.Want(t, s.problems)

		s.pool.Update(endpoints(0, 1))
		s.pool.SetHealth(s.pool.Backends()[0], errors.New("stopped"))
		problemtest.Want(t, s.problems)
		s.pool.Update(endpoints(0, 0))
		problemtest.Want(t, s.problems, "no-backend weight 0")
		s.pool.Update(endpoints(1, 1)[1:])

		s.noDescriptors(syscall.EMFILE)
		problemtest.Want(t, s.problems, "listener-starved too many open files")
		time.Sleep(problem.ListenerStarved.Lasts)
		problemtest.Want(t, s.problems)
	})
}

// TestSessionsCut: a full UDP listener ends its idlest session. That is a problem only if the client waits for a reply.
func TestSessionsCut(t *testing.T) {
	for _, c := range []struct {
		age      time.Duration
		received int64 // from the backend, in all sessions
		hasReply bool
		want     []string
	}{
		{received: 1, want: []string{"sessions-cut max-conns"}},
		{received: 1, hasReply: true},
		{received: 1, age: time.Minute},
		{received: 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &sessions{service: newService(config.Proxy{Name: "dns", UDP: true, MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)}
			ses := &session{backend: new(Backend), conn: new(net.UDPConn), began: time.Now().Add(-c.age)}
			ses.backend.Received.Store(c.received)
			ses.hasReply.Store(c.hasReply)
			s.byClient = map[netip.AddrPort]*session{ses.client: ses}
			s.byUse.add(ses)
			s.makeRoom()
			problemtest.Want(t, s.raised.Problems, c.want...)
		})
	}
}

func TestCannotStart(t *testing.T) {
	p := New(Options{Log: slog.New(slog.DiscardHandler)})
	p.newLoops = func() (*loops, error) { return nil, syscall.EMFILE }
	p.Apply([]config.Proxy{{Name: "web"}})
	if p.Run(t.Context()) == nil {
		t.Error("Run hides the failure")
	}
	problemtest.Want(t, p.Problems, "no-balancer too many open files")
}
