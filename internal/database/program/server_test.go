package program

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/testkit/logtest"
)

var (
	self   = netip.MustParseAddr("10.0.0.1")
	second = netip.MustParseAddr("10.0.0.2")
	third  = netip.MustParseAddr("10.0.0.3")
)

// fake is a program that records its calls and answers what the test wants.
type fake struct {
	*Server
	t   *testing.T
	dir string
}

func newFake(t *testing.T, synchronous int) *fake {
	f := &fake{t: t, dir: t.TempDir()}
	program := filepath.Join(f.dir, "program")
	// No other test may fork while this file is open for writing: the child would inherit the
	// descriptor.
	syscall.ForkLock.RLock()
	err := os.WriteFile(program, []byte(`#!/bin/sh
cd "$1" && shift
echo "$*" >>calls
echo "$MURAKUMO_NAME $MURAKUMO_ADDRESS" >environment
. ./"$1"
`), 0o755)
	syscall.ForkLock.RUnlock()
	if err != nil {
		t.Fatal(err)
	}
	for _, call := range []string{"status", "halt", "follow", "promote", "confirm", "demote"} {
		f.on(call, "")
	}
	f.Server = New(Options{Command: []string{program, f.dir}, Alias: "cache", Self: self, Synchronous: synchronous, Log: new(logtest.Log).Logger(),
		StateDir: t.TempDir(), OtherHosts: func() []netip.Addr { return []netip.Addr{second, third} }})
	return f
}

// on sets what a call does, as a shell script.
func (f *fake) on(call, script string) {
	f.t.Helper()
	if err := os.WriteFile(filepath.Join(f.dir, call), []byte(script), 0o600); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fake) prints(call, text string) { f.t.Helper(); f.on(call, "echo '"+text+"'") }

// halt halts a server whose data go so far.
func (f *fake) halt(position string) database.PositionReport {
	f.t.Helper()
	f.prints("halt", position)
	f.prints("status", "replica "+position)
	r, err := f.HaltReplication(f.t.Context())
	ok(f.t, err)
	return r
}

// calls returns the calls since the last time, without those of status.
func (f *fake) calls() string {
	f.t.Helper()
	b, err := os.ReadFile(filepath.Join(f.dir, "calls"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		f.t.Fatal(err)
	}
	_ = os.Remove(filepath.Join(f.dir, "calls"))
	return strings.TrimSpace(strings.ReplaceAll("\n"+string(b), "\nstatus", ""))
}

func (f *fake) wantCalls(want string) {
	f.t.Helper()
	if got := f.calls(); got != want {
		f.t.Errorf("called with %q, want %q", got, want)
	}
}

func (f *fake) poll() database.Status {
	f.t.Helper()
	s, err := f.Poll(f.t.Context())
	if err != nil {
		f.t.Fatal(err)
	}
	f.Reconcile(f.t.Context()) // as the daemon does
	return s
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fails(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// The life of a server: each call gets what the manual says.
func TestCalls(t *testing.T) {
	f := newFake(t, 1)
	ctx := t.Context()
	f.prints("halt", "5:data:4@70 90")
	r, err := f.HaltReplication(ctx)
	ok(t, err)
	want := database.PositionReport{SystemID: "data", History: database.History{Position: database.Position{Timeline: 5, Offset: 90}, Forks: []database.Position{{Timeline: 4, Offset: 70}}}}
	if !reflect.DeepEqual(r, want) {
		t.Errorf("got %+v, want %+v", r, want)
	}
	f.wantCalls("halt")
	if b, _ := os.ReadFile(filepath.Join(f.dir, "environment")); string(b) != "cache 10.0.0.1\n" {
		t.Errorf("environment: %s", b)
	}

	f.prints("status", "replica 5:data:4@70 90")
	f.on("promote", `echo "echo primary $2 90" >status`)
	ok(t, f.Promote(ctx, 8, database.SyncGroup{Hosts: []netip.Addr{self, second, third}, Acks: 1}))
	f.wantCalls("promote 8:data:4@70,5@90 1 10.0.0.2 10.0.0.3")
	if s := f.poll(); !s.Writable || s.Timeline != 8 || !(database.Position{Timeline: 5, Offset: 90}).ContinuedBy(s.History) || (database.Position{Timeline: 5, Offset: 91}).ContinuedBy(s.History) {
		t.Errorf("%+v", s)
	}

	ok(t, f.SetSyncGroup(ctx, 8, database.SyncGroup{Hosts: []netip.Addr{self, third}, Acks: 1}))
	f.wantCalls("confirm 1 10.0.0.3")
	ok(t, f.Stop(ctx))
	ok(t, f.Kill())
	f.wantCalls("demote planned\ndemote now")

	from := database.Source{Host: second, PositionReport: database.PositionReport{SystemID: "data", History: database.History{Position: database.Position{Timeline: 9, Offset: 120}}}}
	r = f.halt("8:data: 90")
	f.on("follow", `echo "echo replica 8:data: 90 $2" >status`)
	ok(t, f.Follow(ctx, r, from))
	f.wantCalls("halt\nfollow 10.0.0.2")
	if s := f.poll(); s.Writable || !s.Streaming || s.Source != second || s.SourceTimeline != 9 || s.Timeline != 8 {
		t.Errorf("a replica that has not received the timeline yet: %+v", s)
	}
}

// Without synchronous, a program needs no confirm.
func TestAsynchronous(t *testing.T) {
	f := newFake(t, 0)
	f.halt("1:data: 3")
	f.on("promote", `echo "echo primary $2 3" >status`)
	ok(t, f.Promote(t.Context(), 2, database.SyncGroup{}))
	ok(t, f.SetSyncGroup(t.Context(), 2, database.SyncGroup{}))
	ok(t, f.TestCommit(t.Context()))
	f.wantCalls("halt\npromote 2:data:1@3")
}

// A copy is complete when the data have the timeline and the place of the primary. Until then the
// host reports nothing.
func TestCopy(t *testing.T) {
	f := newFake(t, 1)
	from := database.Source{Host: second, PositionReport: database.PositionReport{SystemID: "data", History: database.History{
		Position: database.Position{Timeline: 9, Offset: 120}, Forks: []database.Position{{Timeline: 8, Offset: 100}}}}}
	f.prints("status", "replica 8:data: 110")
	f.on("follow", `echo 'echo replica 8:data: 130 10.0.0.2; echo "echo replica 9:data:8@100 119 10.0.0.2; echo \"echo replica 9:data:8@100 120 10.0.0.2\" >status" >status' >status`)
	f.on("halt", `. ./status >answer; read -r _ timeline place _ <answer; echo $timeline $place`)
	r, discarded, err := f.Repair(t.Context(), from)
	if err != nil || r.Timeline != 9 || r.Offset != 120 || f.Discarded() != 1 {
		t.Errorf("%+v, %v", r, err)
	}
	if discarded != "changes from place 100 to 110 of timeline 8" {
		t.Error(discarded)
	}
	f.wantCalls("follow 10.0.0.2\nhalt")
}

// Only replicas of the group count, and only with everything that the primary had when it was asked.
func TestTestCommit(t *testing.T) {
	f := newFake(t, 1)
	f.prints("status", "primary 8:data: 50\n10.0.0.2 50\n10.0.0.9 60")
	if s := f.poll(); !reflect.DeepEqual(s.Replicas, []netip.Addr{second}) {
		t.Errorf("a host that is no data host counts: %v", s.Replicas)
	}
	ok(t, f.SetSyncGroup(t.Context(), 8, database.SyncGroup{Hosts: []netip.Addr{self, second, third}, Acks: 1}))
	ok(t, f.TestCommit(t.Context()))
	f.on("status", `echo primary 8:data: 60; echo 10.0.0.2 59; echo 10.0.0.9 60; echo 'echo primary 8:data: 70; echo 10.0.0.3 60; touch proved' >status`)
	ok(t, f.TestCommit(t.Context()))
	if _, err := os.Stat(filepath.Join(f.dir, "proved")); err != nil {
		t.Error("a replica that lacks something has confirmed")
	}
}

func TestCountedReplicas(t *testing.T) {
	for fact, want := range map[string]int{"waits 1": 2, "waits 1 10.0.0.2": 0, "": 0} {
		f := newFake(t, 1)
		f.prints("status", "primary 8:data: 50\n10.0.0.3 50\n10.0.0.9 50\n"+fact)
		if got := f.poll().Counted; got != want {
			t.Errorf("with %q, the server counts %d replicas, want %d", fact, got, want)
		}
	}
}

// An operator chooses data: they get their first timeline. Data with one keep it.
func TestReady(t *testing.T) {
	f := newFake(t, 1)
	polling, stop := context.WithCancel(t.Context())
	var driver sync.WaitGroup
	driver.Go(func() {
		for polling.Err() == nil {
			_, _ = f.Poll(polling)
		}
	})
	defer driver.Wait()
	defer stop()
	f.prints("status", "replica none 3")
	fails(t, f.Ready(t.Context()), "accepts no writes")
	f.prints("status", "primary none 3")
	f.on("confirm", "echo 'usage: …' >&2; exit 64")
	fails(t, f.Ready(t.Context()), "does not make writes wait for replicas, which synchronous: 1 needs: confirm: run "+f.dir+"/program: exit status 64: usage: …")
	f.on("confirm", "")
	f.calls()
	f.on("promote", `echo "echo primary $2 3" >status`)
	ok(t, f.Ready(t.Context()))
	first := f.poll()
	if first.Timeline != 1 || first.SystemID == "" || first.SystemID == NoTimeline {
		t.Errorf("%+v", first)
	}
	f.calls()
	ok(t, f.Ready(t.Context()))
	f.wantCalls("confirm 0")
}

// Data that nobody has chosen are those of another database: they are neither replaced nor offered.
func TestForeignData(t *testing.T) {
	f := newFake(t, 0)
	f.prints("status", "primary none 3")
	if s := f.poll(); s.SystemID != NoTimeline || s.Empty {
		t.Errorf("%+v", s)
	}
	f.halt("none 3")
	fails(t, f.Promote(t.Context(), 2, database.SyncGroup{}), "nobody has chosen the data")
	f.wantCalls("halt")
	f.prints("status", "primary empty 0") // nobody misses what it accepts
	if s := f.poll(); !s.Empty || s.Writable {
		t.Errorf("%+v", s)
	}
}

// Somebody deletes all data of a cache: it is still the same database. After a start without data,
// it is none.
func TestDeletedData(t *testing.T) {
	f := newFake(t, 0)
	f.prints("status", "primary 7:data: 40")
	f.poll()
	f.prints("status", "primary empty 55")
	if s := f.poll(); s.Empty || s.Timeline != 7 || s.SystemID != "data" {
		t.Errorf("%+v", s)
	}
	f.wantCalls("promote 7:data:")
	f.prints("status", "replica empty 0")
	if s := f.poll(); !s.Empty {
		t.Errorf("a server that has started without data has a position: %+v", s)
	}
	f.prints("halt", "empty 0")
	_, err := f.HaltReplication(t.Context())
	fails(t, err, "has no data")
	f.calls()
	f.wantCalls("")
}

// After that, writes wait for replicas as before.
func TestDeletedDataStaySynchronous(t *testing.T) {
	f := newFake(t, 1)
	f.prints("status", "primary 7:data: 40")
	f.poll()
	ok(t, f.SetSyncGroup(t.Context(), 7, database.SyncGroup{Hosts: []netip.Addr{self, second}, Acks: 1}))
	f.calls()
	f.prints("status", "primary empty 55")
	f.poll()
	f.wantCalls("promote 7:data: 1 10.0.0.2")
}

// A primary that was started again by somebody else has fewer data than its replicas.
func TestPrimaryGoesBack(t *testing.T) {
	f := newFake(t, 0)
	f.prints("status", "primary 7:data: 40")
	f.poll()
	f.prints("status", "primary 7:data: 30")
	for range 2 { // other hosts ask, too
		if s := f.poll(); s.Writable {
			t.Errorf("%+v", s)
		}
	}
}

// What a program can do wrong, and what people read then.
func TestWrongAnswers(t *testing.T) {
	f := newFake(t, 0)
	for text, want := range map[string]string{
		"":                               `printed "": the first word is neither primary nor replica`,
		"LOADING Redis is loading":       "neither primary nor replica",
		"primary":                        "TIMELINE and PLACE are missing",
		"primary 7 30":                   `"7" is not a TIMELINE that promote was called with`,
		"primary 0:data: 30":             "is not a TIMELINE",
		"primary 7:$(id): 30":            "is not a TIMELINE",
		"primary 7:data:6 30":            "is not a TIMELINE",
		"primary 7:data: -1":             `PLACE is "-1", not a whole number`,
		"replica 7:data: 30 server-02":   `SOURCE is "server-02", not an address`,
		"primary 7:data: 30\nserver-2 9": `"server-2 9" is not the ADDRESS and the PLACE of a replica`,
	} {
		f.prints("status", text)
		_, err := f.Poll(t.Context())
		fails(t, err, want)
	}
	f.prints("halt", "replica 7:data: 30")
	_, err := f.HaltReplication(t.Context())
	fails(t, err, `halt printed "replica 7:data: 30": "replica" is not a TIMELINE`)

	// The server is down: that is an answer.
	f.prints("status", "primary 7:data: 30")
	f.poll()
	f.on("status", "echo connection refused >&2; exit 1")
	if s := f.poll(); s.Up || s.Writable || s.SystemID != "data" || s.Offset != 30 {
		t.Errorf("%+v", s)
	}

	// The program hangs, or is gone: nobody knows.
	f.on("status", "exec sleep 60")
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err = f.Poll(ctx)
	fails(t, err, "status: context deadline exceeded")
	ok(t, os.Remove(f.Command[0]))
	_, err = f.Poll(t.Context())
	fails(t, err, "no such file or directory")
}

// During an upgrade, a program can be newer than the daemon.
func TestUnknownLines(t *testing.T) {
	f := newFake(t, 0)
	f.prints("status", "colour blue\nprimary 7:data: 30\nfree-memory 5 GB\n10.0.0.2 30\nrun a\nwell")
	if s := f.poll(); !s.Writable || s.Offset != 30 || len(s.Replicas) != 1 || s.RunID != "a" {
		t.Errorf("%+v", s)
	}
	if r := f.halt("7:data: 30\ncolour blue"); r.Offset != 30 {
		t.Errorf("%+v", r)
	}
}

func TestTimeline(t *testing.T) {
	first := newTimeline()
	at := first
	for n := range uint64(30) {
		at = at.next(n+2, n*10)
	}
	got, err := ParseTimeline(at.String())
	if err != nil || !reflect.DeepEqual(got, at) || got.systemID != first.systemID || len(got.forks) != maxForks {
		t.Errorf("%v: %+v, %v", at, got, err)
	}
	if last := got.forks[maxForks-1]; last != (database.Position{Timeline: 30, Offset: 290}) {
		t.Error(last)
	}
}

// interrupted is a controller whose primary is ended in the middle of a call.
type interrupted struct {
	Controller
	during string
	end    func()
}

func (c *interrupted) interrupt(call string) {
	if c.during == call {
		c.during = ""
		c.end()
	}
}

func (c *interrupted) Status(ctx context.Context) (Answer, error) {
	defer c.interrupt("status")
	return c.Controller.Status(ctx)
}

func (c *interrupted) Promote(ctx context.Context, t Timeline, w *SyncReplicas) error {
	c.interrupt("promote")
	return c.Controller.Promote(ctx, t, w)
}

// A client has deleted the timeline, and the primary is ended while the daemon stores it again. The
// server does not stay a primary.
func TestDeletedDataDuringDemotion(t *testing.T) {
	for during, then := range map[string]string{"status": "", "promote": "\npromote 1:data:\ndemote now"} {
		for _, call := range []string{"demote now", "demote planned", "halt"} {
			f := newFake(t, 0)
			c := &interrupted{Controller: f.controller, end: map[string]func(){
				"demote now":     func() { ok(t, f.Kill()) },
				"demote planned": func() { ok(t, f.Stop(t.Context())) },
				"halt":           func() { _, err := f.HaltReplication(t.Context()); ok(t, err) },
			}[call]}
			f.controller = c
			f.prints("halt", "1:data: 20")
			f.prints("status", "primary 1:data: 10")
			f.poll()
			f.prints("status", "primary none 20")
			_, err := f.Poll(t.Context())
			ok(t, err)
			c.during = during
			f.Reconcile(t.Context())
			f.wantCalls(call + then)
		}
	}
}

// The rules leave the takeover to the source only after this error.
func TestFetchLetsTheSourceGoFirst(t *testing.T) {
	_, err := new(Server).Fetch(t.Context(), database.PositionReport{}, database.Source{Host: second})
	if !errors.Is(err, database.ErrSourceGoesFirst) || err.Error() != "10.0.0.2 has newer data and goes first" {
		t.Errorf("the error is %v", err)
	}
}
