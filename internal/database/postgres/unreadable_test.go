package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/servertest"
)

// TestUnreadableRecord: the replicas have acknowledged a damaged record of a primary that is lost. Confirmed
// commits can follow it, so only an operator promotes one, also after a restart. The other one has to follow
// the new primary, although its server only reads that record again and again.
func TestUnreadableRecord(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.Take(0)
	c.AwaitSettled(0)
	c.Hosts[0].Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	rows := c.Hosts[0].Confirmed(0, 5)
	sendDamagedRecord(t, c)

	c.Cut(0)
	for _, when := range []string{"at first", "after a restart"} {
		s := c.Hosts[1].Server
		if report, err := s.HaltReplication(t.Context()); err != nil || !report.UnprovenAcks {
			t.Fatalf("%s, it reports %+v, %v", when, report, err)
		}
		if err := s.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	c.Hosts[1].Start()
	c.Hosts[2].Start()
	if err := c.Try(1); err == nil || !strings.Contains(err.Error(), "acknowledged") {
		t.Fatalf("the takeover without an operator ends with: %v", err)
	}
	c.Hosts[1].Runner.Order(rules.PromotionOrdered{Lost: []netip.Addr{c.Hosts[0].Addr, c.Hosts[2].Addr}})
	c.Take(1)
	rows = append(rows, c.Hosts[1].Confirmed(100, 5)...)
	await(t, c.Hosts[2], "SELECT (count(*) = 10)::text FROM test.numbers")
	c.Expect(2, rows, "SELECT string_agg(n::text, ',' ORDER BY n) FROM test.numbers")
	if st, err := c.Hosts[2].Server.Poll(t.Context()); err != nil || st.UnprovenAcks {
		t.Errorf("it has caught up; unproven: %v, %v", st.UnprovenAcks, err)
	}
}

// TestRecordBecomesReadable: a replica that applies more after its restart has data that nobody has compared with the primary.
func TestRecordBecomesReadable(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	from, damage := sendDamagedRecord(t, c)
	s := c.Hosts[1].Server.(testServer)
	own, err := s.HaltReplication(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	damage.write(t, s, 'x')
	from.Timeline++
	s.follower.lastOrder.Store(new(orderOf(own, from)))
	if err := s.Follow(t.Context(), own, from); !errors.Is(err, errChanged) {
		t.Errorf("it follows with other data than it has reported: %v", err)
	}
}

// TestStuckReplicaConfirmsNothing: while the primary with the damaged record lives, its clients wait. The next takeover would lose their commits.
func TestStuckReplicaConfirmsNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	primary, s := c.Hosts[0], c.Hosts[1].Server
	primary.Must("CREATE SCHEMA test", "CREATE TABLE test.numbers (n int PRIMARY KEY)")
	from, _ := sendDamagedRecord(t, c)
	runs := map[string]bool{}
	for range 3 {
		own, err := s.HaltReplication(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		runs[own.RunID] = true
		if err := s.Follow(t.Context(), own, from); err != nil {
			t.Fatal(err)
		}
	}
	if confirmed := primary.Insert(0, 1); len(runs) > 1 || confirmed != nil {
		t.Errorf("the replica has had %d runs, and has confirmed %v", len(runs), confirmed)
	}
}

func TestIsStuck(t *testing.T) {
	at := func(timeline, offset uint64) (r database.PositionReport) {
		r.Timeline, r.Offset = timeline, offset
		return r
	}
	order := &followOrder{position: at(1, 500).Position, primaryTimeline: 2}
	for name, c := range map[string]struct {
		last, restartedFor *followOrder
		own, primary       database.PositionReport
		want               bool
	}{
		"the second order":  {last: order, own: at(1, 500), primary: at(2, 900), want: true},
		"the first order":   {own: at(1, 500), primary: at(2, 900)},
		"it has got on":     {last: order, own: at(1, 600), primary: at(2, 900)},
		"another primary":   {last: order, own: at(1, 500), primary: at(3, 900)},
		"the same timeline": {last: new(followOrder{order.position, 1}), own: at(1, 500), primary: at(1, 900)},
		"after a restart":   {last: order, restartedFor: order, own: at(1, 500), primary: at(2, 900)},
	} {
		var fo follower
		fo.lastOrder.Store(c.last)
		fo.restartedFor.Store(c.restartedFor)
		if got := fo.isStuck(c.own, database.Source{PositionReport: c.primary}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// walByte is a place in a WAL segment.
type walByte struct {
	segment string
	offset  int64
}

func (b walByte) write(t *testing.T, s testServer, value byte) {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(s.data.walDir(), b.segment), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte{value}, b.offset)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// sendDamagedRecord stops all runners, and lets the replicas receive a record of the first host with a wrong byte.
func sendDamagedRecord(t *testing.T, c *servertest.Cluster) (from database.Source, damage walByte) {
	t.Helper()
	primary, replicas := c.Hosts[0], c.Hosts[1:]
	from, err := primary.Runner.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	primary.Stop()
	halted := make([]database.PositionReport, len(replicas))
	for i, h := range replicas {
		h.Stop()
		if halted[i], err = h.Server.HaltReplication(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	// Its middle is on a page that the server does not write again.
	end, err := primary.SQL("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'test', repeat('x', 100000))::text")
	if err != nil {
		t.Fatal(err)
	}
	// From version 17 on, the server sends what its WAL buffers still have from there.
	primary.Must("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'test', repeat('z', pg_size_bytes(current_setting('wal_buffers'))::int))::text")
	endOffset, err := parseLSN(end)
	if err != nil {
		t.Fatal(err)
	}
	middle, err := primary.SQL("SELECT concat(file_name, ' ', file_offset) FROM pg_walfile_name_offset('" + lsn(endOffset-50000) + "')")
	if _, err2 := fmt.Sscan(middle, &damage.segment, &damage.offset); err != nil || err2 != nil {
		t.Fatal(errors.Join(err, err2))
	}
	damage.offset = damage.offset/walPage*walPage + maxHeader
	damage.write(t, primary.Server.(testServer), 'y')
	for i, h := range replicas {
		if err := h.Server.Follow(t.Context(), halted[i], from); err != nil {
			t.Fatal(err)
		}
		await(t, h, "SELECT (pg_wal_lsn_diff(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) > 100000)::text")
	}
	return from, damage
}
