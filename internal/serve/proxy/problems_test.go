package proxy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/check/expr"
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
		problemtest.Want(t, s.problems, "no-backend no healthy address of app")
		s.pool.Update(endpoints(1, 1))
		problemtest.Want(t, s.problems)
		b := s.pool.Backends()
		s.pool.SetSelf(b[0], true)
		problemtest.Want(t, s.problems, "backend-out the listener itself")
		s.pool.SetSelf(b[1], true)
		if got := s.problems()[0].Words("", "").Remedy; !strings.HasPrefix(got, "Correct backends, to or listen") {
			t.Errorf("the remedy for the listener itself is %q", got)
		}
		s.pool.SetSelf(b[1], false)
		s.pool.SetHealth(b[1], errors.New("status 503"))
		problemtest.Want(t, s.problems, "no-backend status 503", "backend-out the listener itself", "backend-out status 503")
		s.pool.SetHealth(b[1], syscall.ECONNREFUSED)
		if got, want := s.problems()[0].Words("", "").Remedy, "Start the backend "+b[1].Addr.String()+": it refuses connections. If it runs, see whether it listens at that address, compare its port with the one in the file, and look for a firewall that rejects them."; !strings.HasPrefix(got, want) {
			t.Errorf("the remedy is %q, want %q", got, want)
		}
		for err, want := range map[error]string{
			syscall.EADDRNOTAVAIL:            "Look at srv1 itself: it has no free local port",
			unconfirmed{syscall.EPERM}:       "Look at srv1 itself: its own firewall",
			unconfirmed{syscall.ENETUNREACH}: "Look at srv1 itself: it has no route",
			syscall.EHOSTUNREACH:             "Find out why no answer comes from",
			syscall.ETIMEDOUT:                "Find out why no answer comes from",
			os.ErrDeadlineExceeded:           "Find out why no answer comes from",
		} {
			s.pool.SetHealth(b[1], err)
			if got := s.problems()[0].Words("srv1", "").Remedy; !strings.HasPrefix(got, want) {
				t.Errorf("%v: the remedy is %q, want %q", err, got, want)
			}
			if got := s.problems()[2].Words("srv1", "").Remedy; !strings.HasPrefix(got, want) {
				t.Errorf("%v: the remedy of the backend is %q, want %q", err, got, want)
			}
			if got := s.problems()[1].Words("srv1", "").Remedy; strings.Contains(got, "Other backends") {
				t.Errorf("no backend serves, and the remedy is %q", got)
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

// TestOnlyBackups: a backup may be a page that only apologises, so it is news when it gets all clients.
func TestOnlyBackups(t *testing.T) {
	s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
	s.populate()
	withBackup := func(weight int) {
		all := endpoints(weight, 1)
		all[1].Backup = 1
		s.pool.Update(all)
	}
	withBackup(1)
	problemtest.Want(t, s.problems)
	s.pool.SetHealth(s.pool.Backends()[0], errors.New("stopped"))
	problemtest.Want(t, s.problems, "only-backups stopped", "backend-out stopped")
	withBackup(0) // on purpose
	problemtest.Want(t, s.problems)

	withBackup(1)
	s.pool.SetHealth(s.pool.Backends()[0], nil)
	s.pool.Succeeded(s.pool.Backends()[0], time.Now())
	s.pool.Failed(s.pool.Backends()[0], time.Now(), time.Now(), syscall.ECONNREFUSED)
	s.pool.Readmit(s.pool.Backends()[0]) // as for UDP
	problemtest.Want(t, s.problems, "only-backups refused", "backend-out refused")

	// A backend that passes its check keeps the backup out, also while it refuses all clients.
	all := endpoints(1, 1)
	all[0].Checked, all[1].Backup = true, 1
	s.pool.Update(all)
	first := s.pool.Backends()[0]
	s.pool.SetHealth(first, nil)
	s.pool.Failed(first, time.Now(), time.Now(), syscall.ECONNREFUSED)
	problemtest.Want(t, s.problems, "no-backend refused", "backend-out refused")
	problemtest.Want(t, s.problems, "no-backend waits", "backend-out refused")
}

// TestFlakyBackend: x is a check that fails, r one that finds a replica, and a dot one that passes.
func TestFlakyBackend(t *testing.T) {
	results := map[rune]error{'x': errors.New("status 502"), 'r': check.ErrReplica}
	for checks, want := range map[string][]string{
		".x..xx....x.":                    {"backend-flaky 502"},
		".x.x.x.............":             {"backend-flaky 502"},
		".x.x.x..............":            nil,
		".x.x." + strings.Repeat("x", 50): nil,
		".xxxx...x.":                      nil,
		".x.x...............x.":           nil,
		".r.r.r.":                         nil,
	} {
		t.Run(checks, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := config.Proxy{Name: "web", MaxConns: 1, CheckInterval: time.Second}
				s := newService(cfg, Options{Log: slog.New(slog.DiscardHandler)}, nil)
				s.populate()
				s.pool.Update(endpoints(1, 1))
				for _, result := range checks {
					s.pool.countCheck(s.pool.Backends()[0], &cfg, results[result])
					time.Sleep(cfg.CheckInterval)
				}
				problemtest.Want(t, s.problems, want...)
			})
		})
	}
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

// TestNameOfBackendIsGone: the last address of a name that no longer resolves is not to blame.
func TestNameOfBackendIsGone(t *testing.T) {
	c := config.Proxy{Name: "web", MaxConns: 1, Backends: []config.ProxyBackend{{Host: "w1.example.org", Port: 8000}}}
	s := newService(c, Options{Log: slog.New(slog.DiscardHandler)}, nil)
	s.populate()
	s.pool.Update([]Endpoint{{Addr: netip.MustParseAddrPort("10.0.0.20:8000"), Name: c.Backends[0].HostPort(), Weight: 1, Checked: true}})
	s.pool.SetHealth(s.pool.Backends()[0], errors.New("timed out"))
	s.recordLookup("w1.example.org", errors.New("no such host"))
	words := s.problems()[0].Words("srv1", "")
	if !strings.HasPrefix(words.Remedy, "Correct the name of the backend w1.example.org:8000, or its DNS record") ||
		!strings.HasPrefix(words.Reason, "10.0.0.20:8000: it is the last known address of w1.example.org:8000 (no such host)") {
		t.Errorf("%+v", words)
	}
	s.recordLookup("w1.example.org", nil)
	if remedy := s.problems()[0].Words("srv1", "").Remedy; !strings.HasPrefix(remedy, "Repair the backend 10.0.0.20:8000") ||
		!strings.Contains(remedy, "resolves w1.example.org:8000 to that address") {
		t.Errorf("with a name that resolves: %s", remedy)
	}
}

// TestSomeClientsAreReset: that is a problem although a backend counts as up. One outage leaves no such problem.
func TestSomeClientsAreReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		clients := func(pattern string) {
			for _, c := range pattern {
				if c == 'x' {
					s.noBackend(netip.AddrPort{}, 1)
				} else {
					s.connected(s.pool.Backends()[0], time.Now())
				}
				time.Sleep(time.Second / 2)
			}
		}
		clients("..xxxxxxxxxxxxxxxx.")
		problemtest.Want(t, s.problems)
		clients("x.x.x.x.x.")
		problemtest.Want(t, s.problems, "clients-reset the listener web on HOST resets some of its clients")
		clients("....................")
		problemtest.Want(t, s.problems)
	})
}

// TestServedBetweenResets: a backend limits the rate of connections, so each look finds it out. Then it refuses all.
func TestServedBetweenResets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		b := s.pool.Backends()[0]
		s.pool.NoteCheck(b, time.Now(), syscall.ECONNREFUSED)
		for range 3 {
			time.Sleep(time.Second)
			s.connected(b, time.Now())
			s.pool.Failed(b, time.Now(), time.Now(), syscall.ECONNREFUSED)
			s.noBackend(netip.AddrPort{}, 1)
		}
		lastServed := time.Now()
		if p := s.problems()[0]; p.Code != problem.NoBackend.Code || p.Harm() != problem.SomeClients {
			t.Errorf("while clients are served: %+v", p)
		}
		time.Sleep(3 * time.Second)
		if p := s.problems()[0]; p.Harm() != problem.AllClients || !p.Since.Equal(lastServed) {
			t.Errorf("after the last client at %v: %+v", lastServed, p)
		}
	})
}

// TestLateConnectionsEndNoOutage: clients that have waited get through to a backend that its check keeps from all new ones.
func TestLateConnectionsEndNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update([]Endpoint{{Addr: netip.MustParseAddrPort("10.0.0.20:8000"), Weight: 1, Checked: true}, {Addr: netip.MustParseAddrPort("10.0.0.21:8000")}})
		b, began := s.pool.Backends()[0], time.Now()
		s.pool.SetHealth(b, errors.New("timed out"))
		for range 2 {
			time.Sleep(time.Second)
			s.connected(b, began)
			s.noBackend(netip.AddrPort{}, 0)
		}
		if p := s.problems()[0]; p.Harm() != problem.AllClients || !strings.Contains(p.Words("srv1", "").Remedy, "give it a weight") {
			t.Errorf("%+v", p)
		}
	})
}

// TestRemedyNamesLastBackend: the backend that has served last is the one to repair, and not one that has been dead for long.
func TestRemedyNamesLastBackend(t *testing.T) {
	for last := range 2 {
		synctest.Test(t, func(t *testing.T) {
			s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
			s.populate()
			s.pool.Update(endpoints(1, 1))
			b := s.pool.Backends()
			for _, failing := range []*Backend{b[1-last], b[last]} {
				time.Sleep(time.Hour)
				s.pool.NoteCheck(failing, time.Now(), errCheck)
				s.pool.SetHealth(failing, syscall.ECONNREFUSED)
			}
			if got := s.problems()[0].Words("", "").Remedy; !strings.HasPrefix(got, "Start the backend "+b[last].Addr.String()) {
				t.Errorf("%v has failed last, and the remedy is %q", b[last].Addr, got)
			}
		})
	}
}

// TestCheckCannotRun: the remedy does not send the operator to backends that may work.
func TestCheckCannotRun(t *testing.T) {
	for script, want := range map[string]string{"no-such-program": "Repair the check", "exit 1": "Repair the backend"} {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		_, err := check.Output(t.Context(), []string{"/bin/sh", "-c", script}, nil)
		s.pool.SetHealth(s.pool.Backends()[0], err)
		if got := s.problems()[0].Words("a", "").Remedy; !strings.HasPrefix(got, want) {
			t.Errorf("%s: the remedy is %q", script, got)
		}
	}
}

// TestCheckMayBeWrong: if a backend rejects the check, the remedy names the check, and no firewall.
func TestCheckMayBeWrong(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	defer backend.Close()
	script, err := expr.Parse("http_get '/health', headers=['X-Token: old']")
	if err != nil {
		t.Fatal(err)
	}
	probe := check.CompileAt(script, netip.MustParseAddrPort(backend.Listener.Addr().String()))
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	for ctx, want := range map[context.Context]string{t.Context(): "or correct the check", expired: "Find out why no answer comes"} {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		s.pool.SetHealth(s.pool.Backends()[0], probe(ctx))
		if got := s.problems()[0].Words("a", ""); !strings.Contains(got.Remedy, want) {
			t.Errorf("%s: the remedy is %q", got.Reason, got.Remedy)
		}
	}
}

// TestHeaderMayBeUnexpected: a backend that does not expect the PROXY header takes it for a wrong request.
func TestHeaderMayBeUnexpected(t *testing.T) {
	badRequest := errors.New("status 400")
	for _, c := range []struct {
		version int
		failure error
		want    bool
	}{{1, badRequest, true}, {0, badRequest, false}, {1, syscall.ECONNREFUSED, false}} {
		s := newService(config.Proxy{Name: "web", MaxConns: 1, SendProxy: c.version}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		s.pool.SetHealth(s.pool.Backends()[0], c.failure)
		if got := s.problems()[0].Words("a", "").Remedy; strings.Contains(got, "send-proxy") != c.want {
			t.Errorf("%+v: the remedy is %q", c, got)
		}
	}
}

// TestBackendNotReady: a server that says that it starts needs no repair, and neither does the check.
func TestBackendNotReady(t *testing.T) {
	const starts = "SFATAL\x00C57P03\x00Mthe database system is starting up\x00\x00"
	for text, replies := range map[string][]string{
		"redis_check password='secret'": {"+OK\r\n", "-LOADING Redis is loading the dataset in memory\r\n"},
		"postgres_check 'app'":          {"N", "E\x00\x00\x00" + string(rune(4+len(starts))) + starts},
	} {
		script, err := expr.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		s := newService(config.Proxy{Name: "db", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		s.pool.SetHealth(s.pool.Backends()[0], check.CompileAt(script, replyingServer(t, replies))(t.Context()))
		if got := s.problems()[0].Words("a", ""); !strings.HasPrefix(got.Remedy, "Wait for the backend") {
			t.Errorf("%s: the remedy is %q", got.Reason, got.Remedy)
		}
	}
}

// replyingServer accepts one client, and sends the next reply for each of its messages.
func replyingServer(t *testing.T, replies []string) netip.AddrPort {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		for _, reply := range replies {
			if _, err := conn.Read(make([]byte, 1024)); err == nil {
				_, _ = conn.Write([]byte(reply))
			}
		}
	}()
	return netip.MustParseAddrPort(listener.Addr().String())
}

// TestBackendWithOtherRole: nobody is told to repair or remove the replica behind a check for the primary, or the reverse.
func TestBackendWithOtherRole(t *testing.T) {
	for _, failure := range []error{check.ErrReplica, check.ErrPrimary} {
		s := newService(config.Proxy{Name: "db", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(2))
		for _, b := range s.pool.Backends() {
			s.pool.SetHealth(b, fmt.Errorf("redis: %w", failure))
			for _, p := range s.problems() {
				if got := p.Words("a", "").Remedy; !strings.Contains(got, "role") || strings.Contains(got, "Repair") {
					t.Errorf("%v, %s: the remedy is %q", failure, p.Code, got)
				}
			}
		}
	}
}

// TestBackendAcceptsAgain: nobody is told to start a backend that has come back between two checks.
func TestBackendAcceptsAgain(t *testing.T) {
	for failure, want := range map[error]string{syscall.ECONNREFUSED: "Wait for two checks", errors.New("status 503"): "Repair the backend"} {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1))
		b, now := s.pool.Backends()[0], time.Now()
		s.pool.Failed(b, now, now, syscall.ECONNREFUSED)
		s.pool.SetHealth(b, failure)
		s.pool.Succeeded(b, now)
		if got := s.problems()[0].Words("a", ""); !strings.HasPrefix(got.Remedy, want) {
			t.Errorf("%s: the remedy is %q", got.Reason, got.Remedy)
		}
	}
}

// Two backends were stopped for a deployment, and the last one sheds its load.
func TestLastBackendMayBeOverloaded(t *testing.T) {
	busy := errors.New("status 503")
	for failures, want := range map[[3]error]bool{
		{syscall.ECONNREFUSED, syscall.ECONNREFUSED, busy}: true,
		{busy, busy, busy}:                 false,
		{busy, busy, syscall.ECONNREFUSED}: false,
	} {
		s := newService(config.Proxy{Name: "web", MaxConns: 1}, Options{Log: slog.New(slog.DiscardHandler)}, nil)
		s.populate()
		s.pool.Update(endpoints(1, 1, 1))
		for i, b := range s.pool.Backends() {
			s.pool.SetHealth(b, failures[i])
		}
		if got := s.problems()[0].Words("a", "").Remedy; strings.Contains(got, "start the backends that refuse") != want {
			t.Errorf("%v: the advice is %q", failures, got)
		}
	}
}
