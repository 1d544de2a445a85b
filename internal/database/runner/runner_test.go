package runner

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/rules"
)

// stubborn is a server whose calls hang until their context ends. Only one kind of call hangs, and only once.
type stubborn struct {
	t     *testing.T
	hangs string
	stops string // with this call, the server stops: no later one ends
	still bool   // it has stopped

	mu     sync.Mutex // guards what follows
	calls  int        // under way, except Poll, ProbeDisk and Kill
	status database.Status
}

// call is what each call does first.
func (s *stubborn) call(ctx context.Context, name string, change func(st *database.Status)) (database.PositionReport, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls++; s.calls > 1 {
		s.t.Errorf("%s began before the last call had ended", name)
	}
	defer func() { s.calls-- }()
	s.still = s.still || s.stops == name
	if s.hangs == name || s.still {
		s.hangs = ""
		s.mu.Unlock()
		<-ctx.Done()
		s.mu.Lock()
		return database.PositionReport{}, ctx.Err()
	}
	change(&s.status)
	return s.status.PositionReport(), nil
}

func (s *stubborn) Poll(ctx context.Context) (database.Status, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hangs == "Look" || s.still {
		s.hangs = ""
		s.mu.Unlock()
		<-ctx.Done()
		s.mu.Lock()
		return database.Status{SystemID: "s"}, ctx.Err()
	}
	return s.status, nil
}

func (s *stubborn) Reconcile(context.Context) {}

func (s *stubborn) ProbeDisk(context.Context) error { return nil }

func (s *stubborn) HaltReplication(ctx context.Context) (database.PositionReport, error) {
	return s.call(ctx, "Halt", func(st *database.Status) {
		st.Up, st.Writable, st.Source, st.Streaming = true, false, netip.Addr{}, false
	})
}

func (s *stubborn) Follow(ctx context.Context, _ database.PositionReport, from database.Source) error {
	_, err := s.call(ctx, "Follow", func(st *database.Status) { st.Source, st.SourceTimeline, st.Streaming = from.Host, from.Timeline, true })
	return err
}

func (s *stubborn) Fetch(ctx context.Context, _ database.PositionReport, from database.Source) (database.PositionReport, error) {
	return s.call(ctx, "Fetch", func(st *database.Status) { st.History = from.History })
}

func (s *stubborn) Promote(ctx context.Context, timeline uint64, g database.SyncGroup) error {
	_, err := s.call(ctx, "Promote", func(st *database.Status) { st.Writable, st.Timeline, st.SyncGroup = true, timeline, g })
	return err
}

func (s *stubborn) SetSyncGroup(ctx context.Context, _ uint64, g database.SyncGroup) error {
	_, err := s.call(ctx, "SetSyncGroup", func(st *database.Status) { st.SyncGroup = g })
	return err
}

func (s *stubborn) TestCommit(ctx context.Context) error {
	_, err := s.call(ctx, "TestCommit", func(*database.Status) {})
	return err
}

func (s *stubborn) Stop(ctx context.Context) error {
	_, err := s.call(ctx, "Stop", func(st *database.Status) { st.Up, st.Writable = false, false })
	return err
}

func (s *stubborn) Kill() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Up, s.status.Writable = false, false
	return nil
}

func (s *stubborn) Repair(ctx context.Context, from database.Source) (database.PositionReport, string, error) {
	r, err := s.call(ctx, "Repair", func(st *database.Status) { st.History = from.History })
	return r, "", err
}

func (s *stubborn) Copy(ctx context.Context, from database.Source) (database.PositionReport, error) {
	return s.call(ctx, "Copy", func(st *database.Status) {
		st.History, st.SystemID, st.Empty, st.Up = from.History, from.SystemID, false, true
	})
}

func (s *stubborn) Wait(ctx context.Context) { <-ctx.Done() }

// world is the arbiter and the only other host, which is the primary of the topology as long as this one is not.
type world struct {
	mu       sync.Mutex
	topology rules.Topology
	token    uint64
	version  uint64
	other    database.History
}

func (w *world) Read(context.Context) (rules.Topology, uint64, uint64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.topology, w.token, w.version, nil
}

func (w *world) Write(_ context.Context, n rules.Topology) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.topology = n
	return nil
}

// lend gives this host a lease with the next token.
func (w *world) lend() rules.Take {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.token++
	return rules.Take{Token: w.token, Topology: w.topology}
}

func (w *world) HaltAndReport(context.Context, rules.HaltAndReport) (database.PositionReport, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return database.PositionReport{History: w.other, SystemID: "s"}, nil
}

func (w *world) QueryServer(_ context.Context, h netip.Addr) (database.Source, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return database.Source{Host: h, PositionReport: database.PositionReport{History: w.other, SystemID: "s"}, Writable: true}, nil
}

// promote makes the other host the primary again, on another timeline.
func (w *world) promote() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.token++
	w.version++
	w.other = database.History{Position: database.Position{Timeline: w.other.Timeline + 1, Offset: w.other.Offset + 1}, Forks: append(w.other.Forks, w.other.Position)}
	w.topology.Timeline, w.topology.Token = w.other.Timeline, w.token
}

func (w *world) newest() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.version
}

func (w *world) QuerySummary(context.Context, netip.Addr) (dbreport.Summary, error) {
	return dbreport.Summary{}, nil
}

func (w *world) QueryLogEnd(context.Context, netip.Addr) (*database.LogEnd, error) { return nil, nil }

func (w *world) AnnouncePrimary(context.Context, netip.Addr) {}

func (w *world) SendProgress(_ context.Context, _ netip.Addr, own database.History) (database.History, error) {
	return database.History{}, nil
}

// TestCallsThatHang: whatever call of the server hangs once, the runner goes on. A copy may take as long as it wants, until there
// is another primary.
func TestCallsThatHang(t *testing.T) {
	follows := func(d *Runner) bool { s := d.State(); return s.Server.Streaming && s.Task.Kind == rules.NoTask }
	leads := func(d *Runner) bool {
		s := d.State()
		return s.Phase == rules.Primary && s.AsPrimary.CommitTested && s.Task.Kind == rules.NoTask
	}
	position := func(timeline, place uint64) database.History {
		return database.History{Position: database.Position{Timeline: timeline, Offset: place}}
	}
	ahead := database.History{Position: database.Position{Timeline: 3, Offset: 50}, Forks: []database.Position{{Timeline: 2, Offset: 20}}}
	for _, c := range []struct {
		hangs string
		own   database.Status
		other database.History
		take  bool
	}{
		{"Look", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 50), false},
		{"Halt", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 50), false},
		{"Follow", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 50), false},
		{"Repair", database.Status{History: position(2, 30), SystemID: "s", Up: true}, ahead, false},
		{"Copy", database.Status{Empty: true}, ahead, false},
		{"Halt", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 10), true},
		{"Fetch", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 50), true},
		{"Promote", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 10), true},
		{"TestCommit", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 10), true},
		{"SetSyncGroup", database.Status{History: position(3, 10), SystemID: "s", Up: true}, position(3, 10), true},
	} {
		t.Run(c.hangs, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{topology: rules.Topology{SystemID: "s", Primary: addrOf(1), Timeline: c.other.Timeline, Token: 5}, token: 5, other: c.other}
				server := &stubborn{t: t, hangs: c.hangs, status: c.own}
				ended := make(chan error, 100)
				d := NewRunner(RunnerOptions{
					Name: "db", Config: rules.Config{Self: addrOf(0), Synchronous: 1}, Server: server, Topologies: w, Peers: w, SystemID: "s", Watermark: rules.Watermark{SystemID: "s"}, Log: slog.New(slog.DiscardHandler),
					Situation: func() rules.Situation {
						return rules.Situation{Hosts: []rules.Peer{{Host: addrOf(1), Alive: true}}, LeaseVersion: w.newest()}
					},
					OnOutcome: func(o rules.Outcome) { ended <- o.Err },
				})
				ctx, stop := context.WithCancel(t.Context())
				done := make(chan error)
				go func() { done <- d.Run(ctx) }()
				reached := follows
				if c.take {
					reached = leads
					d.Take(w.lend())
				}
				for i := range 900 {
					if time.Sleep(time.Second); reached(d) {
						break
					}
					if i == 600 && !c.take { // the primary had hung, too
						w.promote()
					}
					if len(ended) > 0 && <-ended != nil { // the duty tries again
						d.Take(w.lend())
					}
				}
				if !reached(d) {
					t.Errorf("it still waits: %+v", d.State())
				}
				stop()
				<-done
			})
		})
	}
}

// A server that stands still is given up, although a call is always under way, which is repeated again and again.
func TestServerStandsStill(t *testing.T) {
	for _, call := range []string{"TestCommit", "SetSyncGroup"} { // commits stop to wait for the silent replica
		t.Run(call, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { standStill(t, call) }) })
	}
}

// standStill lets the server of a primary stop with a call.
func standStill(t *testing.T, call string) {
	d, ended := newPrimary(t, func(s *stubborn) database.Server { s.stops = call; return s })
	for gone := false; !gone; {
		select {
		case err := <-ended:
			gone = err != nil
		case <-time.After(time.Minute):
			t.Fatalf("it still counts on this server: %+v", d.State())
		}
	}
}

// newPrimary lets a server become the primary, whose only replica is silent.
func newPrimary(t *testing.T, server func(s *stubborn) database.Server) (*Runner, <-chan error) {
	w := &world{topology: rules.Topology{SystemID: "s", Primary: addrOf(1), Timeline: 3, Token: 5}, token: 6, other: database.History{Position: database.Position{Timeline: 3, Offset: 10}}}
	ended := make(chan error, 9)
	d := NewRunner(RunnerOptions{
		Name: "db", Config: rules.Config{Self: addrOf(0), Synchronous: 1}, Server: server(&stubborn{t: t, status: database.Status{History: w.other, SystemID: "s", Up: true}}),
		Topologies: w, Peers: w, SystemID: "s", Watermark: rules.Watermark{SystemID: "s"}, Log: slog.New(slog.DiscardHandler),
		Situation: func() rules.Situation { return rules.Situation{Hosts: []rules.Peer{{Host: addrOf(1), Alive: true}}} }, OnOutcome: func(o rules.Outcome) { ended <- o.Err },
	})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- d.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		<-done
	})
	d.Take(rules.Take{Token: 6, Topology: w.topology})
	return d, ended
}

// busy is a server that needs long for SetSyncGroup, and does not answer each second poll meanwhile.
type busy struct {
	*stubborn
	confirming, silent atomic.Bool
}

func (s *busy) SetSyncGroup(ctx context.Context, timeline uint64, g database.SyncGroup) error {
	s.confirming.Store(true)
	defer s.confirming.Store(false)
	time.Sleep(callTimeout - time.Second)
	return s.stubborn.SetSyncGroup(ctx, timeline, g)
}

func (s *busy) Poll(ctx context.Context) (database.Status, error) {
	if s.confirming.Load() && !s.silent.Swap(!s.silent.Load()) {
		<-ctx.Done()
		return database.Status{SystemID: "s"}, ctx.Err()
	}
	return s.stubborn.Poll(ctx)
}

// A server that is only busy while it is told whom to wait for stays the primary.
func TestBusyServerStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, ended := newPrimary(t, func(s *stubborn) database.Server { return &busy{stubborn: s} })
		for range 100 {
			time.Sleep(time.Second)
			if len(ended) > 0 {
				if err := <-ended; err != nil {
					t.Fatalf("it has given up: %v", err)
				}
			}
		}
		if s := d.State(); s.Phase != rules.Primary || !s.AsPrimary.CommitTested {
			t.Errorf("it is %v: %+v", s, s)
		}
	})
}

// imageServer has the database of an image.
type imageServer struct{ database.Server }

func (imageServer) Poll(context.Context) (database.Status, error) {
	return database.Status{SystemID: "s", ConnInfo: "port=5432", Up: true, Writable: true, NeverJoined: true}, nil
}

// No host tries to log in on such a server: it has no account for that, and people would look for a firewall.
func TestNobodyFollowsImage(t *testing.T) {
	if from, err := NewRunner(RunnerOptions{Server: imageServer{}}).Source(t.Context()); err != nil || !from.Unproven {
		t.Errorf("%+v, %v", from, err)
	}
}

func addrOf(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}) }

func hostOf(a netip.Addr) int { return int(a.As4()[3]) - 1 }
