package database

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

// executor carries out the effects of Step. Only the goroutine of Run uses it.
type executor struct {
	*Runner
	ctx     context.Context
	running sync.WaitGroup

	cancel context.CancelFunc // of the newest call of the server
	ended  <-chan struct{}    // closed when it has ended

	// A look counts only if no call changed the server meanwhile. Confirm changes only whom commits wait for, and can take long.
	changed, confirmed calls

	looking bool      // or tending: both use the same connection
	again   bool      // another look was asked for meanwhile
	looked  time.Time // when the last look began
	asking  map[asking]bool
}

// asking is a request for a position that is under way.
type asking struct {
	host  netip.Addr
	token uint64
}

// calls are those of one kind.
type calls struct {
	begun int
	ended <-chan struct{} // closed when the newest one has ended
}

func (c *calls) begin(ended <-chan struct{}) { c.begun, c.ended = c.begun+1, ended }

// past returns how many there were, and -1 if one is under way: a look that begins now can see what was there before.
func (c *calls) past() int {
	select {
	case <-c.ended:
		return c.begun
	default:
		if c.begun == 0 {
			return 0
		}
		return -1
	}
}

// Events that concern the executor only, or have to pass it.
type (
	serverEnded struct{}
	tendEnded   struct{}
	// lookEnded is the result of a look that began after so many calls.
	lookEnded struct {
		changed, confirmed int
		status             Status
		err                error
	}
	askEnded struct {
		PositionReceived
		err error
	}
)

// receive returns the event that Step gets, and false if that gets none.
func (e *executor) receive(ev Event) (Event, bool) {
	switch ev := ev.(type) {
	case serverEnded:
		e.look()
		return nil, false
	case tendEnded:
		if e.looking = false; e.again {
			e.look()
		}
		return nil, false
	case lookEnded:
		e.looking = false
		current := ev.changed == e.changed.begun
		if ev.err != nil {
			e.Log.Debug("database: cannot look at the server", "alias", e.Name, "error", ev.err)
			return PollFailed{ev.status, ev.err}, current
		}
		if ev.confirmed != e.confirmed.begun {
			ev.status.SyncGroup = UnknownSyncGroup
		}
		return Polled{ev.status}, current
	case TaskDone:
		e.look() // the server may have ended, or receive data
	case askEnded:
		delete(e.asking, asking{ev.Host, ev.Token})
		return ev.PositionReceived, ev.err == nil
	}
	return ev, true
}

// look looks at the server, unless that is under way.
func (e *executor) look() {
	if e.again = e.looking; e.looking {
		return
	}
	e.looking, e.looked = true, time.Now()
	changed, confirmed := e.changed.past(), e.confirmed.past()
	e.running.Go(func() {
		ctx, cancel := context.WithTimeout(e.ctx, pollTimeout)
		defer cancel()
		s, err := e.Server.Poll(ctx)
		e.post(lookEnded{changed, confirmed, s, err})
	})
}

// tend lets the server keep up what is the daemon's own. The next look waits for that.
func (e *executor) tend() {
	e.looking = true
	e.running.Go(func() {
		ctx, cancel := context.WithTimeout(e.ctx, pollTimeout)
		defer cancel()
		e.Server.Reconcile(ctx)
		e.post(tendEnded{})
	})
}

// call lets the server do one thing, after the call before it has ended.
func (e *executor) call(number uint64, limit time.Duration, f func(ctx context.Context) (PositionReport, error)) {
	before := e.interrupt()
	ctx, cancel := e.limited(limit)
	ended := make(chan struct{})
	e.cancel, e.ended = cancel, ended
	e.running.Go(func() {
		defer close(ended)
		defer cancel()
		if before != nil {
			<-before
		}
		r, err := PositionReport{}, ctx.Err()
		if err == nil {
			r, err = f(ctx)
		}
		e.post(TaskDone{TaskID: number, Err: err, Report: r})
	})
}

// limited returns a context for a call; limit 0: it may take as long as it takes.
func (e *executor) limited(limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return context.WithCancel(e.ctx)
	}
	return context.WithTimeout(e.ctx, limit)
}

// change is call for what changes how the server looks.
func (e *executor) change(number uint64, limit time.Duration, f func(ctx context.Context) (PositionReport, error)) {
	e.call(number, limit, f)
	e.changed.begin(e.ended)
}

// interrupt ends the present call, and returns what is closed when it has ended.
func (e *executor) interrupt() <-chan struct{} {
	if e.cancel != nil {
		e.cancel()
	}
	return e.ended
}

// kill ends the server at once. The present call may hang with it.
func (e *executor) kill() {
	before := e.interrupt()
	ended := make(chan struct{})
	e.ended = ended
	e.changed.begin(ended)
	e.running.Go(func() {
		defer close(ended)
		err := e.Server.Kill()
		e.raised.Report(err != nil, Unkillable.With(Chore{Alias: e.Name, Error: err}))
		if err != nil {
			e.Log.Error("database: the server could not be killed", "alias", e.Name, "error", err, "problem", Unkillable.Code)
		}
		if before != nil {
			<-before
		}
	})
}

// ask does something that concerns other hosts or the arbiter.
func (e *executor) ask(number uint64, f func(ctx context.Context, done *TaskDone) error) {
	e.running.Go(func() {
		ctx, cancel := context.WithTimeout(e.ctx, requestTimeout)
		defer cancel()
		done := TaskDone{TaskID: number}
		done.Err = f(ctx, &done)
		e.post(done)
	})
}

func (e *executor) carryOut(effects []Effect) {
	s := e.Server
	none := func(err error) (PositionReport, error) { return PositionReport{}, err }
	for _, x := range effects {
		switch x := x.(type) {
		case RequestPosition:
			e.askPosition(x)
		case SendPosition:
			e.mu.Lock()
			if answer := e.requests[x.Request]; answer != nil {
				answer <- x.PositionReport
				delete(e.requests, x.Request)
			}
			e.mu.Unlock()
		case AnnouncePrimary:
			for _, h := range e.Situation().Hosts {
				e.running.Go(func() {
					ctx, cancel := context.WithTimeout(e.ctx, requestTimeout)
					defer cancel()
					e.Peers.AnnouncePrimary(ctx, h.Host)
				})
			}
		case SendProgress:
			e.running.Go(func() {
				ctx, cancel := context.WithTimeout(e.ctx, requestTimeout)
				defer cancel()
				if confirmed, err := e.Peers.SendProgress(ctx, x.Host, x.History); err == nil { // the next look repeats it
					e.post(CommitPointReceived{confirmed})
				}
			})
		case Warn:
			if e.OnWarning != nil {
				e.OnWarning(x.Why)
			}
		case Kill:
			e.kill()
		case Reconcile:
			e.tend()
		case ProbeDisk:
			e.running.Go(func() { e.post(DiskProbed{s.ProbeDisk(e.ctx)}) })
		case Outcome:
			e.OnOutcome(x)
		case ReadTopology:
			e.ask(x.TaskID, func(ctx context.Context, d *TaskDone) (err error) {
				d.Topology, d.Token, d.Version, err = e.Topologies.Read(ctx)
				return err
			})
		case WriteTopology:
			e.ask(x.TaskID, func(ctx context.Context, _ *TaskDone) error { return e.Topologies.Write(ctx, x.Topology) })
		case QueryServer:
			e.ask(x.TaskID, func(ctx context.Context, d *TaskDone) (err error) {
				d.Source, err = e.Peers.QueryServer(ctx, x.Host)
				return err
			})
		case Halt:
			e.change(x.TaskID, callLimit, s.Halt)
		case Fetch:
			e.change(x.TaskID, callLimit, func(ctx context.Context) (PositionReport, error) { return s.Fetch(ctx, x.Own, x.From) })
		case Promote:
			e.change(x.TaskID, promoteLimit, func(ctx context.Context) (PositionReport, error) {
				return none(s.Promote(ctx, x.Timeline, x.SyncGroup))
			})
		case SetSyncGroup:
			e.call(x.TaskID, callLimit, func(ctx context.Context) (PositionReport, error) {
				return none(s.SetSyncGroup(ctx, x.Timeline, x.SyncGroup))
			})
			e.confirmed.begin(e.ended)
		case TestCommit:
			e.call(x.TaskID, TestCommitTimeout, func(ctx context.Context) (PositionReport, error) { return none(s.TestCommit(ctx)) })
		case Follow:
			e.change(x.TaskID, callLimit, func(ctx context.Context) (PositionReport, error) { return none(s.Follow(ctx, x.Own, x.Source)) })
		case Stop:
			e.change(x.TaskID, stopLimit, func(ctx context.Context) (PositionReport, error) { return none(s.Stop(ctx)) })
		case Shutdown:
			e.change(x.TaskID, shutdownLimit, func(ctx context.Context) (PositionReport, error) { return none(s.(Restartable).Shutdown(ctx)) })
		case Copy:
			e.change(x.TaskID, 0, func(ctx context.Context) (PositionReport, error) { return s.Copy(ctx, x.Source) })
		case Repair:
			e.change(x.TaskID, 0, func(ctx context.Context) (PositionReport, error) {
				r, discarded, err := s.Repair(ctx, x.Source)
				if discarded != "" {
					e.OnDiscard(discarded)
				}
				return r, err
			})
		}
	}
}

// askPosition asks another host to halt, unless an earlier request is still under way.
func (e *executor) askPosition(a RequestPosition) {
	key := asking{a.Host, a.Token}
	if e.asking[key] {
		return
	}
	e.asking[key] = true
	e.running.Go(func() {
		ctx, cancel := context.WithTimeout(e.ctx, requestTimeout)
		defer cancel()
		r, err := e.Peers.RequestPosition(ctx, a)
		e.post(askEnded{PositionReceived{Host: a.Host, Token: a.Token, PositionReport: r}, err})
	})
}
