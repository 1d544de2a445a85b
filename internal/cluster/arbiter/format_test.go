package arbiter

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	bolt "go.etcd.io/bbolt"
	pb "go.etcd.io/raft/v3/raftpb"

	"murakumo/internal/testkit/compat"
)

// withNote is an entry that stores the note of a database: {"system":"77","token":6}.
const withNote = `{"client":5,"number":9,"swap":{"name":"ledger","old":1885301575254039,"value":{"Holder":11717522938553300511,"Token":6,` +
	`"Length":3000000000,"Candidates":[3131589481235126875,11717522938553300511],"Nonce":77,"Released":false,"Data":"eyJzeXN0ZW0iOiI3NyIsInRva2VuIjo2fQ=="}}}`

// releasedVoter returns a voter with the database of a release, and with more entries.
func releasedVoter(t *testing.T, r compat.Release, more ...*pb.Entry) *voter {
	t.Helper()
	path := filepath.Join(t.TempDir(), "arbiter.db")
	if err := os.WriteFile(path, r.File(t, "arbiter.db"), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := openDatabase(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.close() })
	var recorded identity
	if err := d.db.View(func(tx *bolt.Tx) error {
		return json.Unmarshal(tx.Bucket(stateBucket).Get([]byte("identity")), &recorded)
	}); err != nil {
		t.Fatal(err)
	}
	d.place = recorded.Place // otherwise it counts as a copy
	if err := d.save(saved{entries: more}); err != nil {
		t.Fatal(err)
	}
	voters := []netip.Addr{netip.MustParseAddr("127.0.9.1"), netip.MustParseAddr("127.0.9.2"), netip.MustParseAddr("127.0.9.3")}
	v, err := newVoter(voters[0], voters, func() []netip.Addr { return voters }, d, func() uint64 { return 1 }, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := v.tick(); err != nil {
		t.Fatal(err)
	}
	return v
}

// A voter continues with the database of each release. The first one had no format.
func TestReleasedDatabase(t *testing.T) {
	compat.Each(t, func(t *testing.T, r compat.Release) {
		v := releasedVoter(t, r)
		if len(v.table.Members) != 3 {
			t.Errorf("the voter knows %+v", v.table)
		}
		// Without a leader, only a recovery applies the last entries.
		if err := v.recover(request{}); err != nil || v.table.Leases["ledger"].Value.Token <= 1<<20 {
			t.Errorf("recovered %+v (%v)", v.table, err)
		}
	})
}

// A recovery continues with all that the database of a release has.
func TestRecoverReleasedDatabase(t *testing.T) {
	v := releasedVoter(t, compat.Releases[0], &pb.Entry{Index: new(uint64(37)), Term: new(uint64(3)), Data: []byte(withNote)})
	if last, err := v.storage.LastIndex(); last != 37 || err != nil || v.table.Leases["ledger"].Value.Token == 0 {
		t.Errorf("the voter knows %d entries (%v) and %+v", last, err, v.table)
	}
	if err := v.recover(request{}); err != nil {
		t.Fatal(err)
	}
	l := v.table.Leases["ledger"]
	if l.Value.Token != 6+1<<20 || !l.Value.Doubtful || string(l.Value.Data) != `{"system":"77","token":6}` || len(l.Value.Candidates) != 2 {
		t.Errorf("recovered %+v", l)
	}
}

// A database of a later format is refused and not changed.
func TestLaterDatabase(t *testing.T) {
	path := filepath.Join(t.TempDir(), "arbiter.db")
	d, err := openDatabase(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.db.Update(func(tx *bolt.Tx) error { return tx.Bucket(stateBucket).Put([]byte("format"), []byte("2")) }); err != nil {
		t.Fatal(err)
	}
	d.close()
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openDatabase(path); err == nil || !strings.Contains(err.Error(), "format 2, from a later release") {
		t.Errorf("%v", err)
	}
	if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, before) {
		t.Errorf("the database was changed: %v", err)
	}
}

// A renamed field must not change what voters send or store.
func TestExplicitJSON(t *testing.T) {
	for _, of := range []reflect.Type{reflect.TypeFor[message](), reflect.TypeFor[table]()} {
		for _, field := range compat.ImplicitJSON(of) {
			t.Errorf("%s needs a concrete type, and a name in a json tag", field)
		}
	}
}
