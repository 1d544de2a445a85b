package program

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/fault"
)

// This file finds out the status of the server.

// busyGrace is how long a primary still counts as one while it accepts no further connection. A
// health check allows the same time.
const busyGrace = time.Minute

// errRestarted means that a primary has restarted, and that clients have taken all its connections
// before the controller got one.
var errRestarted = errors.New("the server has started again since it was the primary, " +
	"and accepts no further connection")

// Poll returns the status of the server. A server that is known to be down, or that loads a copy, is
// no error.
func (s *Server) Poll(ctx context.Context) (database.Status, error) {
	s.pollsStarted.Add(1)
	a, err := s.statusWithGrace(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && !a.Loading {
		if s.IsSynchronous() { // otherwise the operator owns that setting
			s.overruled = s.overruled.after(a, s.primary.syncGroup.Acks, time.Now())
		}
		return s.toStatus(a), nil
	}
	down, isDown := errors.AsType[Down](err)
	if isDown && ctx.Err() == nil || err == errRestarted {
		err = nil
	}
	if fault.LoginRefused.In(a.Unready) { // only a process can refuse
		down.Presence = database.Present
	}
	return database.Status{
		SystemID:   s.baseline.systemID,
		History:    s.baseline.history(),
		Presence:   down.Presence,
		Volatile:   true,
		BestEffort: s.baseline.BestEffort,
		Loading:    a.Loading,
		Unready:    a.Unready,
	}, err
}

// Examine reports the version and the mistakes of a running server, and what hosts compare.
func (s *Server) Examine(ctx context.Context) (dbreport.Examination, error) {
	a, err := s.statusWithGrace(ctx)
	x := dbreport.Examination{
		Alias:      s.Alias,
		Server:     a.Server,
		Version:    a.Version,
		Primary:    a.Primary,
		Repairable: true,
		Durable:    true,
	}
	if a.Primary && !slices.Equal(a.Unready.Codes(), a.NoWrites.Codes()) { // each poll already reports NoWrites
		x.Mistake = a.Unready
	}
	if b, ok := s.controller.(Builtin); ok && err == nil {
		manager, _ := b.OtherManager(ctx) // a busy server may refuse this connection
		x.Mistake = slices.Concat(x.Mistake, manager)
		_ = b.Describe(ctx, s.Keys()[0], &x) // then nothing is compared
	}
	return x, err
}

// ProbeDisk writes nothing. It returns the fault that the controller reported last.
func (s *Server) ProbeDisk(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.baseline.Fault.Err()
}

// statusWithGrace returns the status of the server, or the baseline for a primary that has accepted
// no further connection for less than busyGrace: its clients can still work. A replica gets no
// grace, because it may have restarted with older data.
func (s *Server) statusWithGrace(ctx context.Context) (Answer, error) {
	startedAt := time.Now()
	a, err := s.status(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	sinceWritable := startedAt.Sub(s.primary.writableAt)
	switch {
	case err == nil && s.toStatus(a).Writable:
		s.primary.writableAt = time.Now()
		return a, nil
	case err == nil:
		s.primary.writableAt = time.Time{}
		return a, nil
	case !a.Busy.Any() || sinceWritable >= busyGrace: // the server is down, or its state is unknown
		a.Unready = problem.FirstOf(a.Unready, a.Busy)
		return a, err
	case a.Uptime != 0 && a.Uptime < sinceWritable:
		return a, errRestarted
	}
	assumed := s.baseline
	assumed.Busy = a.Busy
	return assumed, nil
}

// status calls Status of the controller, and records the answer.
func (s *Server) status(ctx context.Context) (Answer, error) {
	return s.observe(ctx, s.controller.Status)
}

// observe makes a call, compares its answer with the baseline, and updates the baseline. Calls
// overlap, and a delayed answer would look like older data. So each answer is compared with the
// baseline from before its call.
func (s *Server) observe(ctx context.Context, call func(context.Context) (Answer, error)) (Answer, error) {
	s.mu.Lock()
	before := s.baseline
	startedAt := time.Now()
	s.mu.Unlock()

	a, err := call(ctx)
	if err != nil {
		return a, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	a.RunID = cmp.Or(a.RunID, before.RunID) // a program may print it for status only
	a.startedAt = startedAt
	if a.hasOverwrittenTimeline(before) {
		a.Timeline, a.Missing = Timeline{}, NoTimeline
	}
	s.timelines.exchange(&a, s.timelineFile())
	a.trustedNumber = a.trust(before, s.replica.source.Timeline)
	a.restarted = a.hasRestarted(before)
	isNewest := !startedAt.Before(s.baseline.startedAt)
	switch {
	case !a.hasTimeline() && a.continues(before): // the timeline was deleted, and is still valid
		a.setTimeline(before.Timeline)
		a.timelineDeleted = a.Primary
	case a.hasTimeline() && !a.restarted && isNewest:
		s.baseline = a
	}
	s.timelineDeleted.Store(a.timelineDeleted)
	return a, nil
}

// continues reports whether data without a timeline are the data of the baseline, after a client
// has deleted them. A deletion is a write, which replicas also receive. Data that are missing after
// a restart, or after a failed copy, are lost on this host.
func (a *Answer) continues(baseline Answer) bool {
	advanced := a.Offset > baseline.Offset
	idlePrimary := a.Offset == baseline.Offset && a.Primary && baseline.Primary
	sameRun := baseline.number != 0 && isSameRun(a.RunID, baseline.RunID)
	return sameRun && (advanced || idlePrimary)
}

// hasOverwrittenTimeline reports whether a client has stored an earlier timeline, as with the keys of a dump.
// That counts as a deletion. A restart or a copy brings older data with another run or another history.
// A server that loads an old file while it runs is not noticed: see docs/databases/redis.md.
func (a *Answer) hasOverwrittenTimeline(baseline Answer) bool {
	isEarlier := a.hasTimeline() && a.systemID == baseline.systemID && a.number < baseline.trustedNumber
	isSameHistory := a.HistoryID != "" && a.HistoryID == baseline.HistoryID
	hasGoneOn := a.RunID != "" && a.RunID == baseline.RunID && a.Offset >= baseline.Offset
	return isEarlier && isSameHistory && hasGoneOn
}

// trust returns the newest timeline that no client can have stored: the first one of this history, or that of the followed primary.
func (a *Answer) trust(baseline Answer, followed uint64) uint64 {
	if a.number == followed || a.HistoryID != baseline.HistoryID || a.systemID != baseline.systemID {
		return a.number
	}
	return min(a.number, baseline.trustedNumber)
}

// hasRestarted reports whether a primary has restarted by itself since the baseline, and accepts
// writes. Its replicas can have newer data.
func (a *Answer) hasRestarted(baseline Answer) bool {
	samePromotion := a.Primary && baseline.Primary && a.number == baseline.number
	return samePromotion && (a.Offset < baseline.Offset || !isSameRun(a.RunID, baseline.RunID))
}

// toStatus converts an answer to the type of package database. The caller holds mu.
func (s *Server) toStatus(a Answer) database.Status {
	status := database.Status{
		History:        a.history(),
		SystemID:       cmp.Or(a.systemID, a.Missing),
		Up:             true,
		Volatile:       true,
		BestEffort:     a.BestEffort,
		Writable:       a.Primary && a.Missing != NoData && !a.restarted,
		Empty:          a.Missing == NoData,
		Source:         a.Source,
		SourceTimeline: a.number,
		Streaming:      a.Source.IsValid(),
		RunID:          a.RunID,
		SyncGroup:      s.syncGroupOf(a),
		LastCommitAt:   a.LastWriteAt,
		Unready:        a.Unready,
	}
	if a.Primary {
		status.NoWrites = problem.FirstOf(a.NoWrites, a.Fault, s.overruled.faults())
		status.WriteStamp, status.Clients.Errors = a.WriteStamp, a.Errors
		if a.Unready.Any() && a.Unready[0].Clients != problem.Harmless {
			status.Problems = dbreport.ShutOutProblems(s.Alias, a.Unready)
		}
	}
	if a.Missing == NoTimeline {
		status.Unidentified = cmp.Or(a.Unidentified, "its data have no timeline, so nothing proves that they belong to this database")
	}
	if a.Busy.Any() {
		status.Clients.Full = a.Busy[0].Reason
	}
	if a.Source == s.replica.source.Host { // the data may not have the new timeline yet
		status.SourceTimeline = s.replica.source.Timeline
	}
	if a.Sync != nil && len(a.Sync.Hosts) == 0 {
		status.Counted = len(a.Replicas)
	}
	hosts := s.OtherHosts()
	for _, r := range a.Replicas {
		if slices.Contains(hosts, r.Host) {
			status.Replicas = append(status.Replicas, r.Host)
		}
	}
	return status
}

// syncGroupOf returns the sync group that is in effect on a primary. The caller holds mu.
func (s *Server) syncGroupOf(a Answer) database.SyncGroup {
	if !a.Primary || a.Sync == nil || !s.IsSynchronous() {
		return database.SyncGroup{Acks: -1}
	}
	// A server that waits for any replica names no hosts, and counts as having the requested ones.
	g := database.SyncGroup{Hosts: s.primary.syncGroup.Hosts, Acks: a.Sync.Acks}
	if len(a.Sync.Hosts) > 0 {
		g.Hosts = append(slices.Clone(a.Sync.Hosts), s.Self)
		slices.SortFunc(g.Hosts, netip.Addr.Compare)
	}
	return g
}
