package postgres

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

func TestAcknowledgedOffset(t *testing.T) {
	const senders = `[{"name": "10.0.0.2/3", "flushed": "0/20"}, {"name": "10.0.0.2/3", "flushed": "0/18"},
 {"name": "10.0.0.3/3", "flushed": "0/10"}, {"name": "10.0.0.4/2", "flushed": "0/80"}, {"name": "10.0.0.5/3", "flushed": "0/90"}]`
	var group database.SyncGroup
	for host := range byte(4) {
		group.Hosts = append(group.Hosts, netip.AddrFrom4([4]byte{10, 0, 0, host + 1}))
	}
	for acks, want := range []uint64{0, 0x20, 0x10, 0} {
		group.Acks = acks
		if got := acknowledgedOffset(senders, 3, group); got != want {
			t.Errorf("%d replicas have acknowledged %#x, want %#x", acks, got, want)
		}
	}
}

func TestAckTracker(t *testing.T) {
	var tracker ackTracker
	for i, poll := range []struct{ end, acknowledged, want uint64 }{
		{end: 100, acknowledged: 90, want: 0},
		{end: 200, acknowledged: 150, want: 100},
		{end: 300, acknowledged: 199, want: 100},
		{end: 300, acknowledged: 300, want: 300},
		{end: 400, acknowledged: 0, want: 300},
	} {
		var st database.Status
		st.Position = database.Position{Timeline: 1, Offset: poll.end}
		if got := tracker.advance(st, poll.acknowledged); got.Offset != poll.want {
			t.Errorf("poll %d: committed up to %d, want %d", i, got.Offset, poll.want)
		}
	}
}

func TestIsTorn(t *testing.T) {
	const page = 1024
	for name, c := range map[string]struct {
		from, to          uint64
		length, remainder uint32 // of the record, and on the last page
		want              bool
	}{
		"the next page is missing":         {from: 96, to: page, length: 1000, want: true},
		"the record ends with the page":    {from: 96, to: page, length: 928},
		"further records follow":           {from: 96, to: 3 * page, length: 100},
		"zeros":                            {from: 96, to: 200},
		"a record that begins with a page": {from: page, to: 2 * page, length: 1001, want: true},
		"it fits after the header":         {from: page, to: 2 * page, length: 1000},
		"three pages of a long record":     {from: 96, to: 3 * page, length: 9000, remainder: 9000 - 928 - 1000, want: true},
		"into the next segment":            {from: 3*page + 24, to: 6 * page, length: 9000, remainder: 9000 - 1000 - 984, want: true},
		"the length is damaged":            {from: 96, to: 3 * page, length: 9000, remainder: 50},
	} {
		w := wal{dir: t.TempDir(), timeline: 1, segment: 4 * page, page: page}
		data := make([]byte, 2*w.segment)
		lastPage := (c.to - 1) / page * page
		binary.NativeEndian.PutUint64(data[lastPage+pageOffsetAt:], lastPage)
		binary.NativeEndian.PutUint32(data[lastPage+remainderAt:], c.remainder)
		binary.NativeEndian.PutUint32(data[w.afterHeader(c.from):], c.length)
		for _, begin := range []uint64{0, w.segment} {
			if err := os.WriteFile(w.file(begin), data[begin:begin+w.segment], 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := w.isTorn(c.from, c.to); err != nil || got != c.want {
			t.Errorf("%s: torn: %v, %v", name, got, err)
		}
	}
}

// TestFloorOfUnappliedCommits: the floor rises while the replica applies nothing, and holds up no takeover.
func TestFloorOfUnappliedCommits(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	primary, replica := c.Hosts[0], c.Hosts[1]
	c.Take(0)
	c.AwaitSettled(0)
	primary.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	replica.Stop()
	replica.Must("SELECT pg_wal_replay_pause()::text")
	rows := primary.Confirmed(0, 5)
	st, err := primary.Server.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		stored, _, _, err := replica.Read(t.Context())
		if err != nil || stored.Floor.Unapplied.Compare(st.CrashSafe().Position) < 0 {
			return fmt.Errorf("the floor is %+v, want %v: %v", stored.Floor, st.CrashSafe().Position, err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	c.Cut(0)
	replica.Start()
	if err := c.Try(1); err != nil {
		t.Fatal(err)
	}
	c.Expect(1, rows, "SELECT string_agg(n::text, ',' ORDER BY n) FROM test.numbers")
}
