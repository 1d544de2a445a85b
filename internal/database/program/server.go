// Package program lets package database use a server through six simple calls, those of a [Controller]. It decides nothing.
//
// [New] sends the calls to a program: docs/program.md has its arguments, and what it answers. [Over] sends them to Go code, and
// [Serve] makes a program of such code.
package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// Options are what a Server needs.
type Options = database.ServerOptions

// Server is a server on this host that a [Controller] controls.
type Server struct {
	Options
	controller Controller
	looks      atomic.Uint64 // that have begun
	discarded  atomic.Uint64
	demotions  demotions
	raised     problem.Set
	deleted    atomic.Bool // the last answer lacks its timeline

	mu     sync.Mutex              // guards what follows
	last   Answer                  // the last good one with a timeline
	told   database.Source         // whom the server follows
	halted database.PositionReport // what Halt returned last
	group  database.SyncGroup      // whom writes wait for; without hosts: unknown
	wrote  time.Time               // when the server was last seen as a primary; zero if it no longer is one
	// recalled are the latest timelines, each after what identifies the history of its data; nil: not read yet.
	recalled []string
	unstored bool // their file is older
}

const (
	// killLimit is how long the program may take to stop a server at once.
	killLimit = 4 * time.Second
	// poll is the time between two looks at what the server does.
	poll = 100 * time.Millisecond
	// silence is how long a server may receive nothing before an attempt to follow has failed.
	silence = 10 * time.Second
	// crowded is how long a primary counts as one although it accepts no further connection, as in a health check.
	crowded = time.Minute
)

// errRestarted is that of a primary that has started again, and whose clients were faster than the program.
var errRestarted = errors.New("the server has started again since it was the primary, and accepts no further connection")

// New returns the server that the program in the options controls.
func New(o Options) *Server { return Over(o, command{o}) }

// Over returns the server that a controller controls.
func Over(o Options, c Controller) *Server { return &Server{Options: o, controller: c} }

// status asks how the server looks.
func (s *Server) status(ctx context.Context) (Answer, error) { return s.ask(ctx, s.controller.Status) }

// ask makes a call, and notes its answer. Calls overlap, and a late answer would look like older data. So each one is compared with
// what was known when its call began.
func (s *Server) ask(ctx context.Context, call func(context.Context) (Answer, error)) (Answer, error) {
	s.mu.Lock()
	before, asked := s.last, time.Now()
	s.mu.Unlock()
	a, err := call(ctx)
	if err != nil {
		return a, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	a.Run = cmp.Or(a.Run, before.Run) // the program may tell it with status only
	a.asked = asked
	s.recall(&a)
	switch a.restarted = a.hasRestarted(before); {
	case a.Bare != "" && a.continues(before): // their timeline is gone, too, and still holds
		a.Timeline, a.Bare, a.lacksTimeline = before.Timeline, "", a.Primary
	case a.Bare == "" && !a.restarted && !asked.Before(s.last.asked):
		s.last = a
	}
	s.deleted.Store(a.lacksTimeline)
	return a, nil
}

// Reconcile is part of [database.Server].
func (s *Server) Reconcile(ctx context.Context) {
	if b, ok := s.controller.(Builtin); ok {
		b.Tend(ctx)
	}
	s.storeRecalled()
	var err error
	if s.deleted.Swap(false) {
		err = s.storeTimeline(ctx)
	}
	s.noteTimeline("store the timeline in the data", err)
}

// demotions counts the calls that end a primary. They run beside Tend, and never wait for it.
type demotions struct{ begun, ended atomic.Uint64 }

// begin counts a call, which lasts until end is called.
func (d *demotions) begin() (end func()) {
	d.begun.Add(1)
	return func() { d.ended.Add(1) }
}

// watch returns a function that reports whether a call has run at any time since now.
func (d *demotions) watch() func() bool {
	ended := d.ended.Load()
	return func() bool { return d.begun.Load() != ended }
}

// storeTimeline stores the timeline of a primary again. That call makes any server a primary, so it looks once more.
func (s *Server) storeTimeline(ctx context.Context) error {
	demoted := s.demotions.watch()
	a, err := s.status(ctx)
	if err != nil || !a.lacksTimeline || demoted() {
		return err
	}
	s.mu.Lock()
	group := s.group
	s.mu.Unlock()
	s.Log.Warn("database: the data have lost their timeline, perhaps because somebody deleted all of them; it is stored again", "alias", s.Alias)
	var w *Waits
	if len(group.Hosts) > 0 {
		w = s.confirming(group)
	}
	if err = s.controller.Promote(ctx, a.Timeline, w); demoted() { // perhaps before that call
		err = errors.Join(err, s.Kill())
	}
	return err
}

// continues reports whether data without a timeline are those of the last answer, after somebody has deleted them. That is a write,
// which also replicas get. Data that are missing after a start, or after a copy that failed, are lost here.
func (a *Answer) continues(last Answer) bool {
	return last.number != 0 && isSameRun(a.Run, last.Run) && (a.Place > last.Place || a.Place == last.Place && a.Primary && last.Primary)
}

// hasRestarted reports whether a primary has started again by itself since the last answer, and accepts writes. Its replicas can have more.
func (a *Answer) hasRestarted(last Answer) bool {
	return a.Primary && last.Primary && a.number == last.number && (a.Place < last.Place || !isSameRun(a.Run, last.Run))
}

// Poll returns how the server looks. That it is down is an answer, too.
func (s *Server) Poll(ctx context.Context) (database.Status, error) {
	s.looks.Add(1)
	a, err := s.see(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		return s.describe(a), nil
	}
	if _, down := errors.AsType[Down](err); down && ctx.Err() == nil || err == errRestarted {
		err = nil
	}
	return database.Status{SystemID: s.last.system, History: s.last.history(), Volatile: true, Unready: a.Unready}, err
}

// see asks for the status. A primary that accepts no further connection goes on for a while: its clients can work. A replica can have started
// again with older data, so it has to be seen.
func (s *Server) see(ctx context.Context) (Answer, error) {
	asked := time.Now()
	a, err := s.status(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch since := asked.Sub(s.wrote); {
	case err == nil && s.describe(a).Writable:
		s.wrote = time.Now()
	case err == nil:
		s.wrote = time.Time{}
	case a.Busy == "" || since >= crowded: // it is down, or nobody knows
		a.Unready = cmp.Or(a.Unready, a.Busy)
	case a.Uptime != 0 && a.Uptime < since:
		err = errRestarted
	default:
		busy := a.Busy
		a, err = s.last, nil
		a.Unready = busy
	}
	return a, err
}

// ProbeDisk writes nothing. It returns what the program has seen last.
func (s *Server) ProbeDisk(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last.Fault != "" {
		return errors.New(s.last.Fault)
	}
	return nil
}

func (a Answer) history() database.History {
	return database.History{Position: database.Position{Timeline: a.number, Offset: a.Place}, Forks: a.forks}
}

// describe returns an answer as package database knows it. The caller holds mu.
func (s *Server) describe(a Answer) database.Status {
	st := database.Status{
		History: a.history(), SystemID: cmp.Or(a.system, a.Bare), Up: true, Volatile: true, Writable: a.Primary && a.Bare != NoData && !a.restarted, Empty: a.Bare == NoData,
		Source: a.Source, SourceTimeline: a.number, Streaming: a.Source.IsValid(), RunID: a.Run, SyncGroup: s.waitsOf(a), LastCommitAt: a.Newest,
		Unready: a.Unready,
	}
	if a.Primary {
		st.NoWrites = cmp.Or(a.NoWrites, a.Fault)
	}
	if a.Source == s.told.Host { // its data may not have the new timeline yet
		st.SourceTimeline = s.told.Timeline
	}
	hosts := s.OtherHosts()
	for _, r := range a.Replicas {
		if slices.Contains(hosts, r.Host) {
			st.Replicas = append(st.Replicas, r.Host)
		}
	}
	return st
}

// waitsOf returns whom the writes of a primary wait for. The caller holds mu.
func (s *Server) waitsOf(a Answer) database.SyncGroup {
	if !a.Primary || a.Waits == nil || s.Synchronous == 0 {
		return database.SyncGroup{Acks: -1}
	}
	g := database.SyncGroup{Hosts: s.group.Hosts, Acks: a.Waits.Need} // a server that waits for any replica does what it was told
	if len(a.Waits.Hosts) > 0 {
		g.Hosts = append(slices.Clone(a.Waits.Hosts), s.Self)
		slices.SortFunc(g.Hosts, netip.Addr.Compare)
	}
	return g
}

// Halt makes the server a replica that follows nobody.
func (s *Server) Halt(ctx context.Context) (r database.PositionReport, err error) {
	defer s.demotions.begin()()
	a, err := s.ask(ctx, s.halt)
	if err != nil {
		return r, err
	}
	if a.Bare == NoData { // it has started without them; the next look shows that, and a copy begins
		return r, errors.New("the server has no data")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told, s.halted = database.Source{}, s.describe(a).PositionReport()
	return s.halted, nil
}

// halt makes that call. If the program tells the run with status only, it asks for that, too: the call may have started the server.
func (s *Server) halt(ctx context.Context) (Answer, error) {
	a, err := s.controller.Halt(ctx)
	s.mu.Lock()
	hasRuns := s.last.Run != ""
	s.mu.Unlock()
	if err != nil || a.Run != "" || !hasRuns {
		return a, err
	}
	now, err := s.controller.Status(ctx)
	a.Run = now.Run
	return a, err
}

// stillHalted returns how a halted server looks, and an error if that is not what Halt returned. It can have started again since then,
// with older data.
func (s *Server) stillHalted(ctx context.Context, own database.PositionReport) (Answer, error) {
	a, err := s.status(ctx)
	if err != nil {
		return a, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch now := s.describe(a).PositionReport(); {
	case a.Primary, !isSameRun(now.RunID, own.RunID):
		return a, errors.New("the server has started again since it was halted")
	case now.SystemID != own.SystemID, now.Position != own.Position:
		return a, fmt.Errorf("the server has other data than when it was halted: place %d of timeline %d, not %d of %d", now.Offset, now.Timeline, own.Offset, own.Timeline)
	}
	return a, nil
}

// Follow makes a halted server follow a primary.
func (s *Server) Follow(ctx context.Context, own database.PositionReport, from database.Source) error {
	if _, err := s.stillHalted(ctx, own); err != nil {
		return err
	}
	return s.follow(ctx, from, func(Answer) bool { return true })
}

// follow makes the server follow a primary, and returns when it receives data from there and is as far as reached asks for.
func (s *Server) follow(ctx context.Context, from database.Source, reached func(Answer) bool) error {
	if err := s.controller.Follow(ctx, from.Host); err != nil {
		return err
	}
	s.mu.Lock()
	s.told = from
	s.mu.Unlock()
	for received := time.Now(); ; {
		a, err := s.status(ctx)
		switch {
		case err == nil && a.Source == from.Host && reached(a):
			return nil
		case err == nil && a.Source == from.Host:
			received = time.Now()
		case ctx.Err() != nil, time.Since(received) > silence:
			return cmp.Or(err, fmt.Errorf("the server was told to follow %v, and receives nothing from there: its log has the reason", from.Host))
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(poll):
		return nil
	}
}

// Fetch fails: such servers copy only from a primary, and a halted Redis refuses replicas. So the host with the newest data takes over.
func (s *Server) Fetch(_ context.Context, _ database.PositionReport, from database.Source) (database.PositionReport, error) {
	return database.PositionReport{}, fmt.Errorf("%v has newer data and goes first. If it has takes-over: false, run there: mrkmctl promote %s", from.Host, s.Alias)
}

// Promote makes a halted server accept writes on a timeline.
func (s *Server) Promote(ctx context.Context, number uint64, g database.SyncGroup) error {
	s.mu.Lock()
	own := s.halted
	s.mu.Unlock()
	before, err := s.stillHalted(ctx, own)
	if err != nil {
		return err
	}
	if before.Bare != "" {
		return errors.New("nobody has chosen the data of this server")
	}
	t := before.next(number, before.Place)
	if err := s.controller.Promote(ctx, t, s.confirming(g)); err != nil {
		return err
	}
	s.mu.Lock()
	s.last, s.group = Answer{Timeline: t, Place: before.Place, Facts: Facts{Run: before.Run}, asked: time.Now()}, g
	s.mu.Unlock()
	a, err := s.status(ctx)
	if err == nil && (!a.Primary || a.number != number || !isSameRun(a.Run, before.Run)) {
		err = fmt.Errorf("the server was promoted to %v, and its status does not show that", t)
	}
	return err
}

// confirming returns whom writes have to wait for, nil if they wait for no replica.
func (s *Server) confirming(g database.SyncGroup) *Waits {
	if s.Synchronous == 0 {
		return nil
	}
	return &Waits{max(0, g.Acks), slices.DeleteFunc(slices.Clone(g.Hosts), func(h netip.Addr) bool { return h == s.Self })}
}

// SetSyncGroup changes whom writes wait for.
func (s *Server) SetSyncGroup(ctx context.Context, _ uint64, g database.SyncGroup) error {
	if s.Synchronous > 0 {
		if err := s.controller.Confirm(ctx, *s.confirming(g)); err != nil {
			return err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.group = g
	return nil
}

// TestCommit returns when enough replicas have what the primary has now.
func (s *Server) TestCommit(ctx context.Context) error {
	s.mu.Lock()
	g := s.group
	s.mu.Unlock()
	for first := (Answer{}); ; {
		a, err := s.status(ctx)
		if err != nil {
			return err
		}
		if !a.Primary {
			return errors.New("the server does not accept writes")
		}
		if first.number == 0 {
			first = a
		}
		count := 0
		for _, r := range a.Replicas {
			if r.Host != s.Self && slices.Contains(g.Hosts, r.Host) && r.Place >= first.Place {
				count++
			}
		}
		if count >= g.Acks {
			return nil
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

// Stop ends the primary in the planned way.
func (s *Server) Stop(ctx context.Context) error { return s.demote(ctx, true) }

// Kill ends the primary at once.
func (s *Server) Kill() error {
	ctx, cancel := context.WithTimeout(context.Background(), killLimit)
	defer cancel()
	return s.demote(ctx, false)
}

func (s *Server) demote(ctx context.Context, planned bool) error {
	defer s.demotions.begin()()
	err := s.controller.Demote(ctx, planned)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wrote = time.Time{}
	return err
}

// Repair replaces data that a primary lacks. The server does that when it follows. It goes on if they cannot be kept: no host knows
// them to be confirmed, and writes may wait for this replica.
func (s *Server) Repair(ctx context.Context, from database.Source) (r database.PositionReport, discarded string, err error) {
	own, err := s.status(ctx)
	if err != nil {
		return r, "", err
	}
	discarded = fmt.Sprintf("changes of timeline %d", own.number)
	if i := slices.IndexFunc(from.Forks, func(f database.Position) bool { return f.Timeline == own.number }); i >= 0 {
		discarded = fmt.Sprintf("changes from place %d to %d of timeline %d", from.Forks[i].Offset, own.Place, own.number)
	}
	if b, ok := s.controller.(Builtin); ok {
		if file, err := b.Keep(ctx, own.history().Position); err != nil {
			discarded += fmt.Sprintf(" (not kept: %v)", err)
		} else {
			discarded += " (kept in " + file + ")"
		}
	}
	if err := ctx.Err(); err != nil { // a takeover has interrupted Keep
		return r, "", err
	}
	if r, err = s.Copy(ctx, from); err != nil {
		return r, "", err
	}
	s.discarded.Add(1)
	return r, discarded, nil
}

// Copy replaces the data by those of a primary.
func (s *Server) Copy(ctx context.Context, from database.Source) (database.PositionReport, error) {
	s.mu.Lock()
	s.last = Answer{asked: time.Now()} // what this host had no longer counts
	s.mu.Unlock()
	err := s.follow(ctx, from, func(a Answer) bool {
		return a.system == from.SystemID && a.number == from.Timeline && a.Place >= from.Offset
	})
	if err != nil {
		return database.PositionReport{}, fmt.Errorf("copy the data of %v: %w", from.Host, err)
	}
	return s.Halt(ctx)
}

// Discarded returns how often Repair has replaced data since the daemon started.
func (s *Server) Discarded() uint64 { return s.discarded.Load() }

// Ready returns why the data of this server cannot be chosen, nil if they can. It stores their first timeline, and returns when
// the driver has seen it.
func (s *Server) Ready(ctx context.Context) error {
	a, err := s.status(ctx)
	switch {
	case err != nil:
		return err
	case !a.Primary:
		return errors.New("the server of this host accepts no writes: run this on the host whose server does")
	case a.Unready != "":
		return errors.New(a.Unready)
	}
	if s.Synchronous > 0 {
		if err := s.controller.Confirm(ctx, Waits{}); err != nil {
			return fmt.Errorf("the server does not make writes wait for replicas, which synchronous: %d needs: %w", s.Synchronous, err)
		}
	}
	if a.Bare == "" {
		return nil
	}
	if err := s.controller.Promote(ctx, newTimeline(), nil); err != nil {
		return err
	}
	for seen := s.looks.Load() + 3; s.looks.Load() < seen; { // one may be under way, one sees it, and the third begins after that counts
		if err := pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Examine looks at a running server. Nothing else shows the mistakes of a primary.
func (s *Server) Examine(ctx context.Context) (database.Examination, error) {
	a, err := s.see(ctx)
	x := database.Examination{Primary: a.Primary, Repairable: true, Durable: true}
	if a.Primary && a.Unready != a.NoWrites { // each look shows that
		x.Mistake = a.Unready
	}
	return x, err
}

// Wait returns when ctx is done: a program is asked each second anyway.
func (s *Server) Wait(ctx context.Context) { <-ctx.Done() }

// Close has nothing to end.
func (s *Server) Close() {}
