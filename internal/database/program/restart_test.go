package program

import (
	"net/netip"
	"reflect"
	"testing"
	"time"

	"murakumo/internal/database"
)

// A server can start again by itself, with the data of its last backup. The data of the halted
// server are gone then.
func TestRestartedAfterHalt(t *testing.T) {
	f := newFake(t, 1)
	from := database.Source{Host: second, PositionReport: database.PositionReport{SystemID: "data", History: database.History{Position: database.Position{Timeline: 9, Offset: 120}}}}
	for _, now := range []string{
		"replica 8:data: 90\nrun b", // the same data, but nobody knows what it does
		"replica 8:data: 40\nrun a",
		"replica 7:data: 90\nrun a",
		"replica 8:other: 90\nrun a",
		"primary 8:data: 90\nrun a",
	} {
		r := f.halt("8:data: 90\nrun a")
		f.calls()
		f.prints("status", now)
		fails(t, f.Follow(t.Context(), r, from), "it was halted")
		fails(t, f.Promote(t.Context(), 9, database.SyncGroup{}), "it was halted")
		f.wantCalls("")
	}

	f.halt("8:data: 90\nrun a")
	f.on("promote", `printf "echo 'primary $2 90\nrun b'" >status`)
	fails(t, f.Promote(t.Context(), 9, database.SyncGroup{}), "status does not show that")
}

// The manual has `run` for status and halt. A program that prints it with status only works as well.
func TestRunOfStatus(t *testing.T) {
	f := newFake(t, 1)
	f.prints("status", "replica 8:data: 90\nrun a")
	f.poll()
	f.prints("halt", "8:data: 90")
	r, err := f.HaltReplication(t.Context())
	ok(t, err)
	if s := f.poll(); r.RunID != s.RunID {
		t.Errorf("halted in run %q, and polled in run %q", r.RunID, s.RunID)
	}
}

// A server without data does not belong to the database, however soon after its promotion it has
// lost them: all others would copy nothing.
func TestRestartedWithoutData(t *testing.T) {
	f := newFake(t, 1)
	f.halt("8:data: 0\nrun a")
	f.on("promote", `echo "exit 1" >status`) // it crashes at once
	if err := f.Promote(t.Context(), 9, database.SyncGroup{}); err == nil {
		t.Error("the promotion succeeded")
	}
	f.prints("status", "replica empty 0\nrun b")
	if s := f.poll(); !s.Empty {
		t.Errorf("%+v", s)
	}
}

// A primary that was started again by somebody else can have fewer data than its replicas, also if
// its offset is a new one.
func TestRestartedPrimary(t *testing.T) {
	f := newFake(t, 0)
	f.prints("status", "primary 7:data: 40\nrun a")
	if s := f.poll(); !s.Writable || s.RunID != "a" {
		t.Errorf("%+v", s)
	}
	f.prints("status", "primary 7:data: 50\nrun b")
	if s := f.poll(); s.Writable {
		t.Errorf("%+v", s)
	}
}

// The daemon and other hosts poll at the same time. The answer that comes last can be the older
// one, and is no reason for a failover.
func TestDelayedAnswer(t *testing.T) {
	f := newFake(t, 0)
	f.on("status", `mkdir first 2>/dev/null || { echo primary 7:data: 50; exit; }
until test -e second; do sleep 0.01; done
echo primary 7:data: 40`)
	answers := make(chan database.Status, 2)
	for range 2 {
		go func() {
			s, _ := f.Poll(t.Context())
			answers <- s
		}()
	}
	for range 2 {
		if s := <-answers; !s.Writable {
			t.Errorf("%+v", s)
		}
		f.on("second", "")
	}
}

// The optional facts of an answer.
func TestFacts(t *testing.T) {
	f := newFake(t, 1)
	f.prints("status", "primary 8:data: 50")
	if s := f.poll(); s.SyncGroup.Acks != -1 || s.RunID != "" || !s.LastCommitAt.IsZero() {
		t.Errorf("nothing was told: %+v", s)
	}
	both := database.SyncGroup{Hosts: []netip.Addr{self, second}, Acks: 1}
	ok(t, f.SetSyncGroup(t.Context(), 8, both))
	f.prints("status", "run 5\nprimary 8:data: 50\nwaits 1\nnewest 1700000000\nfault the disk is full\n10.0.0.2 50")
	if s := f.poll(); !reflect.DeepEqual(s.SyncGroup, both) || s.RunID != "5" || !s.LastCommitAt.Equal(time.Unix(1700000000, 0)) || len(s.Replicas) != 1 {
		t.Errorf("%+v", s)
	}
	fails(t, f.ProbeDisk(t.Context()), "the disk is full")
	f.prints("status", "primary 8:data: 50\nwaits 0")
	if s := f.poll(); s.SyncGroup.Acks != 0 {
		t.Errorf("a server that waits for no replica: %+v", s)
	}
	f.prints("status", "primary 8:data: 50\nwaits 1 10.0.0.3")
	if s := f.poll(); !reflect.DeepEqual(s.SyncGroup, database.SyncGroup{Hosts: []netip.Addr{self, third}, Acks: 1}) {
		t.Errorf("a server that waits for another replica: %+v", s)
	}
	ok(t, f.ProbeDisk(t.Context()))
	f.prints("status", "replica 8:data: 50\nunready promote is forbidden")
	if s := f.poll(); !s.Up || s.Unready.String() != "promote is forbidden" {
		t.Errorf("a server that could not take over: %+v", s)
	}
	f.prints("status", "unready the password is wrong")
	if s, err := f.Poll(t.Context()); s.Unready.String() != "the password is wrong" || s.SystemID != "data" || err == nil || err.Error() != s.Unready.String() {
		t.Errorf("a server that does not let the program in: %+v, %v", s, err)
	}
	for text, want := range map[string]string{"waits": "NEED is missing", "waits for 2": `"waits for 2" is wrong`, "newest today": `"newest today" is wrong`} {
		f.prints("status", "primary 8:data: 50\n"+text)
		_, err := f.Poll(t.Context())
		fails(t, err, want)
	}
}

// A primary that stays full ends. The reason has to be in the status: the takeover ends the
// clients, and then nothing shows it.
func TestFullForLong(t *testing.T) {
	f := newFake(t, 0)
	f.prints("status", "primary 5:data: 90")
	f.poll()
	f.prints("status", "busy too many clients")
	f.primary.writableAt = f.primary.writableAt.Add(-busyGrace)
	if s, err := f.Poll(t.Context()); err == nil || s.Up || s.Unready.String() != "too many clients" {
		t.Errorf("got %+v, %v", s, err)
	}
}
