package postgres

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"murakumo/internal/database"
)

// TestAbandonedTimeline: a replica has heard of a promotion, and that primary is lost before the replica has anything of its timeline.
func TestAbandonedTimeline(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	first, second := c.Hosts[0], c.Hosts[1]
	s := second.Server.(testServer)
	c.Take(0)
	c.AwaitSettled(0)
	group := first.Runner.State().AsPrimary.SyncGroup
	hear := func() database.PositionReport {
		t.Helper()
		second.Stop()
		r, err := s.HaltReplication(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		history := fmt.Sprintf("%d\t%s\tno recovery target specified\n", r.Timeline, lsn(r.Offset))
		if err := errors.Join(s.Kill(), s.data.Write(s.backup.timelines.path(r.Timeline+1), history)); err != nil {
			t.Fatal(err)
		}
		if r, err = s.HaltReplication(t.Context()); err != nil {
			t.Fatal(err)
		}
		return r
	}

	t.Log("it follows a primary without that timeline")
	hear()
	second.Start()
	first.Must("SET synchronous_commit = local; CREATE TABLE later ()")
	await(t, second, "SELECT (to_regclass('later') IS NOT NULL)::text")

	t.Log("it is promoted")
	r := hear()
	if err := s.Promote(t.Context(), r.Timeline+2, group); err != nil {
		t.Fatal(err)
	}
	if forks, err := s.backup.timelines.forks(r.Timeline + 2); err != nil || !slices.Equal(forks, append(r.Forks, r.Position)) {
		t.Errorf("it was at %v, and its history is %v, %v", r.History, forks, err)
	}
}

// TestTimelineOfRestoredBackup: a replica has fetched the history of a restored backup, whose timeline has the number of the next promotion.
func TestTimelineOfRestoredBackup(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	first, second := c.Hosts[0], c.Hosts[1]
	s := second.Server.(testServer)
	c.Take(0)
	c.AwaitSettled(0)
	group := first.Runner.State().AsPrimary.SyncGroup
	second.Stop()
	first.Stop()
	own, err := s.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	earlier, _ := os.ReadFile(s.backup.timelines.path(own.Timeline)) // the first timeline has none
	restored := fmt.Sprintf("%s%d\t%s\tno recovery target specified\n", earlier, own.Timeline, lsn(own.Offset-8))
	if err := s.data.Write(s.backup.timelines.path(own.Timeline+1), restored); err != nil {
		t.Fatal(err)
	}

	next := first.Server.(testServer)
	if _, err := next.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := next.Promote(t.Context(), own.Timeline+1, group); err != nil {
		t.Fatal(err)
	}
	first.Must("SET synchronous_commit = local; CREATE TABLE later ()")
	status, err := next.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	from := database.Source{Host: first.Runner.Config.Self, PositionReport: status.PositionReport()}
	if err := s.Follow(t.Context(), own, from); err != nil {
		t.Fatal(err)
	}
	await(t, second, "SELECT (to_regclass('later') IS NOT NULL)::text")
}
