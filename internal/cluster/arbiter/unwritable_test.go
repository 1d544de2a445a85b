package arbiter

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/raft/v3/raftpb"
)

// TestWorksNeedsDisks: each letter is a voter that writes (w), only reads (r), or is dead (d).
func TestWorksNeedsDisks(t *testing.T) {
	for voters, want := range map[string]bool{"www": true, "rww": true, "dww": true, "rrw": false, "rdw": false, "rrwww": true, "rddww": false} {
		synctest.Test(t, func(t *testing.T) {
			o := Options{Self: netip.MustParseAddr("10.0.1.1"), Log: slog.New(slog.DiscardHandler)}
			for i := range voters {
				o.Voters = append(o.Voters, netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}))
			}
			var a *Arbiter
			o.Send = func(to netip.Addr, b []byte) {
				m, _ := unpack(b)
				if kind := voters[to.As4()[3]]; kind != 'd' {
					a.Receive(to, pack(message{Response: &response{Number: m.Request.Number, Unwritable: kind == 'r'}}))
				}
			}
			a = New(o)
			if _, _, err := a.Read(t.Context(), "web"); err != nil {
				t.Fatalf("%s: the holder cannot read its lease: %v", voters, err)
			}
			time.Sleep(time.Second)
			if got := a.Works(); got != want {
				t.Errorf("%s: works is %v", voters, got)
			}
		})
	}
}

// TestReserveHoldsTheLog: a log of the full length, with tests in between, needs no new page. The tests lose no entry.
func TestReserveHoldsTheLog(t *testing.T) {
	d, err := openDatabase(filepath.Join(t.TempDir(), "arbiter.db"))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	defer d.close()
	d.db.NoSync = true // no crash happens here
	size := func() (bytes int64) {
		must(d.db.View(func(tx *bolt.Tx) error { bytes = tx.Size(); return nil }))
		return bytes
	}
	must(d.save(saved{identity: &identity{ID: 1}}))
	d.reserve()
	reserved := size()
	for i := range uint64(compactAfter) {
		must(d.save(saved{entries: []*pb.Entry{{Index: new(i + 1), Data: make([]byte, 300)}}}))
		must(d.makeRoom(testBytes))
	}
	s, err := d.load()
	if must(err); len(s.entries) != compactAfter || size() != reserved {
		t.Errorf("%d entries; the file has grown from %d to %d bytes", len(s.entries), reserved, size())
	}
}
