package database

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/wake"
)

// TopologyStore stores the note in the lease of the alias.
type TopologyStore interface {
	// Read returns the newest note with the token and the version of the lease.
	Read(ctx context.Context) (n Topology, token, version uint64, err error)
	// Write stores a note, if this host still has the lease with its token. An error means that it is unknown whether it was stored, or that the lease is lost.
	Write(ctx context.Context, n Topology) error
}

// Peers are the daemons of the other data hosts.
type Peers interface {
	RequestPosition(ctx context.Context, a RequestPosition) (PositionReport, error)
	QueryServer(ctx context.Context, h netip.Addr) (Source, error)
	// AnnouncePrimary tells one of them that there is a new primary.
	AnnouncePrimary(ctx context.Context, h netip.Addr)
	// SendProgress tells the primary how far this replica is, and returns what is confirmed.
	SendProgress(ctx context.Context, h netip.Addr, own History) (confirmed History, err error)
}

// RunnerOptions are what a Driver needs.
type RunnerOptions struct {
	Name       string
	Config     Config
	Server     Server
	Topologies TopologyStore
	Peers      Peers
	// Situation returns what Step has to know. It must not block.
	Situation func() Situation
	// OnOutcome reports the end of Take or Leave, see the effect OnOutcome. It must not block.
	OnOutcome func(Outcome)
	// OnStep is called after each step that changed something for people. It may be nil and must not block.
	OnStep func(State)
	// OnDiscard reports that transactions were removed from this host, because the primary lacks them.
	OnDiscard func(what string)
	// OnWarning reports that confirmed transactions may have been lost. It may be nil and must not block.
	OnWarning func(why string)
	// SystemID is that of the database when this host saw its note last, and Mark what it has stored.
	SystemID  string
	Watermark Watermark
	Log       *slog.Logger
}

// Times of a driver.
const (
	busyTick       = 100 * time.Millisecond // between two steps while something happens
	idleTick       = time.Second
	requestTimeout = 3 * time.Second // of what others are asked
	// pollTimeout is how long the server may take to describe itself, see maxUnseen.
	pollTimeout = 2 * time.Second
	// The limits of the server's calls. None is for copies and repairs, which take as long as they take.
	callLimit     = 30 * time.Second
	promoteLimit  = 20 * time.Second
	stopLimit     = 10 * time.Second
	shutdownLimit = 5 * time.Minute // no client waits for a replica, and a kill loses nothing
)

// Runner runs Step for the database of one alias.
type Runner struct {
	RunnerOptions
	wakeUp wake.Signal
	done   chan struct{}
	judged chan struct{} // closed when it is known whether the server can be used
	raised problem.Set

	mu       sync.Mutex // guards what follows
	posted   []Event
	requests map[uint64]chan PositionReport
	last     uint64 // request
	state    State
}

// NewRunner returns a driver; Run starts it.
func NewRunner(o RunnerOptions) *Runner {
	o.Config.Alias = o.Name
	return &Runner{RunnerOptions: o, wakeUp: wake.New(), done: make(chan struct{}), judged: make(chan struct{}), requests: map[uint64]chan PositionReport{}, state: State{Data: DataState{SystemID: o.SystemID, Watermark: o.Watermark}}}
}

func (d *Runner) post(ev Event) {
	d.mu.Lock()
	d.posted = append(d.posted, ev)
	d.mu.Unlock()
	d.wakeUp.Set()
}

// Take makes this host the primary. Ended reports the end.
func (d *Runner) Take(t Take) { d.post(t) }

// Leave ends that. Ended reports the end.
func (d *Runner) Leave(order Leave) { d.post(order) }

// LeaseLost reports that the lease has ended.
func (d *Runner) LeaseLost() { d.post(LeaseLost{}) }

// PrimaryAnnounced makes this host look for a new primary.
func (d *Runner) PrimaryAnnounced() { d.post(PrimaryAnnounced{}) }

// Rebuild makes this host copy the data of the primary.
func (d *Runner) Rebuild() { d.post(Rebuild{}) }

// Restart makes a replica start again if its server has this run. The server has to be [Restartable].
func (d *Runner) Restart(run string) { d.post(Restart{run}) }

// Adopt makes the restored data of this host those of the database.
func (d *Runner) Adopt() { d.post(Adopted{}) }

// ProgressReceived notes how far a replica is, and returns what this host knows to be confirmed.
func (d *Runner) ProgressReceived(ev ProgressReceived) History {
	d.post(ev)
	return d.State().Data.Watermark.Confirmed
}

// State returns the present state.
func (d *Runner) State() State {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state
}

// Problems returns those that the state does not show.
func (d *Runner) Problems() []problem.Problem { return d.raised.Problems() }

// ServerKnown is closed when the server was looked at, or so many looks have failed that it cannot be used.
func (d *Runner) ServerKnown() <-chan struct{} { return d.judged }

// ReportPosition answers the daemon that holds the lease: this host stops receiving and reports its position.
func (d *Runner) ReportPosition(ctx context.Context, a RequestPosition) (PositionReport, error) {
	answer := make(chan PositionReport, 1)
	d.mu.Lock()
	d.last++
	request := d.last
	d.requests[request] = answer
	d.mu.Unlock()
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.requests, request)
	}()
	d.post(PositionRequested{request, a.Token, a.SystemID, a.Lineage})
	select {
	case r := <-answer:
		return r, nil
	case <-d.done:
		return PositionReport{}, errors.New("the daemon stops")
	case <-ctx.Done():
		return PositionReport{}, ctx.Err()
	}
}

// Source returns the server of this host as another one would follow it.
func (d *Runner) Source(ctx context.Context) (Source, error) {
	state := d.State()
	s, err := d.Server.Poll(ctx)
	from := Source{Host: d.Config.Self, PositionReport: s.PositionReport(), Writable: s.Up && s.Writable, Unapplied: s.Unapplied, Lag: s.Lag}
	from.Empty = from.Empty || s.NeverJoined // other hosts have no account there
	from.LossTimeline = state.Data.Watermark.Lineage.Loss
	if s.GTIDSet == "" { // see withoutLate
		from.SyncReplicas = slices.DeleteFunc(slices.Clone(state.Lease.Topology.DataHosts), func(h netip.Addr) bool { return h == d.Config.Self || !state.Lease.Topology.CountsOn(h) })
	}
	from.Writable = from.Writable && state.Lease.Token != 0 && s.Contains(state.Data.Watermark.Confirmed) // otherwise the next look explains it
	return from, err
}

// Run decides until ctx is done, and then returns nil. The server goes on.
func (d *Runner) Run(ctx context.Context) error {
	defer close(d.done)
	ctx, cancel := context.WithCancel(ctx)
	e := &executor{Runner: d, ctx: ctx, asking: map[asking]bool{}}
	defer e.running.Wait()
	defer cancel()
	e.running.Go(func() { d.watch(ctx) })
	timer := time.NewTimer(0)
	defer timer.Stop()
	for s := d.State(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-d.wakeUp:
		case <-timer.C:
		}
		for _, ev := range append(d.take(s.Polls.HasStatus), nil) { // nil: time has passed
			if ev, ok := e.receive(ev); ok {
				next, effects := Step(d.Config, s, time.Now(), d.Situation(), ev)
				d.publish(next)
				s = next
				e.carryOut(effects)
			}
		}
		if time.Since(e.looked) >= idleTick {
			e.look()
		}
		if s.Phase == TakingOver || s.Task.Kind != NoTask {
			timer.Reset(busyTick)
		} else {
			timer.Reset(idleTick)
		}
	}
}

// take returns what has happened. Before the first look at the server, only that counts, and the rest waits.
func (d *Runner) take(known bool) (events []Event) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if known {
		events, d.posted = d.posted, nil
		return events
	}
	for i, ev := range d.posted {
		switch ev.(type) {
		case lookEnded, tendEnded:
			d.posted = slices.Delete(d.posted, i, i+1)
			return []Event{ev}
		}
	}
	return nil
}

// watch notices the end of the server at once.
func (d *Runner) watch(ctx context.Context) {
	for ctx.Err() == nil {
		d.Server.Wait(ctx)
		d.post(serverEnded{})
		select {
		case <-ctx.Done():
		case <-time.After(busyTick): // the server may not start again
		}
	}
}

func (d *Runner) publish(s State) {
	d.mu.Lock()
	before := d.state
	d.state = s
	d.mu.Unlock()
	if s.IsServerKnown() && !before.IsServerKnown() {
		close(d.judged)
	}
	if s.Phase != before.Phase || s.Wait.Why != before.Wait.Why {
		d.Log.Info("database: "+s.String(), "alias", d.Name, "why", s.Wait.Why)
	}
	if d.OnStep != nil {
		d.OnStep(s)
	}
}
