package program

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
)

// This file keeps the timeline stored: among the data, and in the state directory.

// Reconcile is part of [database.Server].
func (s *Server) Reconcile(ctx context.Context) {
	if b, ok := s.controller.(Builtin); ok {
		b.Reconcile(ctx)
	}
	s.saveTimelineCache()
	var err error
	if s.timelineDeleted.Swap(false) {
		err = s.restoreTimeline(ctx)
	}
	s.reportTask("store the timeline in the data", err)
}

// restoreTimeline stores the timeline of a primary again after a client has deleted it. The only
// call for that is Promote, which makes any server a primary. So restoreTimeline checks the status
// first, and demotes the server if a demotion has overlapped the call.
func (s *Server) restoreTimeline(ctx context.Context) error {
	demoted := s.demotions.watch()
	a, err := s.status(ctx)
	if err != nil || !a.timelineDeleted || demoted() {
		return err
	}
	group := s.requestedSyncGroup()
	s.Log.Warn("database: the data have lost their timeline, perhaps because somebody deleted or replaced them; "+
		"it is stored again", "alias", s.Alias)
	var replicas *SyncReplicas
	if len(group.Hosts) > 0 {
		replicas = s.syncReplicas(group)
	}
	err = s.controller.Promote(ctx, a.Timeline, replicas)
	if demoted() { // Promote may have undone the demotion
		err = errors.Join(err, s.Demote())
	}
	return err
}

// reportTask raises or clears the problem of a background task. It logs each failure once.
func (s *Server) reportTask(task string, err error) {
	p := dbreport.Undone.With(dbreport.Chore{Alias: s.Alias, Task: task, Error: err})
	isSame := func(raised problem.Problem) bool { return raised.Key() == p.Key() }
	if err != nil && !slices.ContainsFunc(s.problems.Problems(), isSame) {
		s.Log.Warn("database: cannot keep the timeline of the data",
			"alias", s.Alias, "error", err, "problem", dbreport.Undone.Code)
	}
	s.problems.Report(err != nil, p)
}

// demotions counts the calls that end a primary: Halt, Stop, Demote and Kill. They run concurrently with
// Reconcile, and never wait for it. begun exceeds ended exactly while such a call runs.
type demotions struct{ begun, ended atomic.Uint64 }

// begin counts a call, which lasts until end is called.
func (d *demotions) begin() (end func()) {
	d.begun.Add(1)
	return func() { d.ended.Add(1) }
}

// watch returns a function that reports whether a demotion has run at any time since this call.
func (d *demotions) watch() func() bool {
	ended := d.ended.Load()
	return func() bool { return d.begun.Load() != ended }
}
