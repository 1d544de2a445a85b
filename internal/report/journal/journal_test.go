package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/problemtest"
)

// disk is a file that can refuse or hang.
type disk struct {
	path  string
	full  atomic.Bool
	hangs chan struct{} // not nil: writes wait until it is closed
}

func (d *disk) write(path string, data []byte, flags int) error {
	if d.hangs != nil {
		<-d.hangs
	}
	if d.full.Load() {
		return errors.New("no space left on device")
	}
	f, err := os.OpenFile(path, flags|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(data)
	return err
}

// run runs a journal on the disk until the returned function is called.
func (d *disk) run(t *testing.T, log *logtest.Log) (j *Journal, stop func()) {
	t.Helper()
	j = New(d.options(log))
	return j, start(t, j.Run)
}

func (d *disk) options(log *logtest.Log) Options {
	return Options{
		Path: d.path, Log: log.Logger(),
		Replace: func(path string, data []byte) error { return d.write(path, data, os.O_CREATE|os.O_TRUNC) },
		Append:  func(path string, data []byte) error { return d.write(path, data, os.O_APPEND) },
	}
}

func start(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- run(ctx) }()
	return func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

func whys(entries []Entry) string {
	var all []string
	for _, e := range entries {
		all = append(all, cmp.Or(e.Why, string(e.Event)))
	}
	return strings.Join(all, " ")
}

func fileWhys(t *testing.T, path string) string {
	t.Helper()
	entries, err := Read(path)
	if err != nil {
		t.Fatal(err)
	}
	return whys(entries)
}

// Entries survive a restart, in their order, and can be read without a daemon. A line that a power
// failure cut off is dropped. What follows says until when the daemon before was alive.
func TestJournalSurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		d := &disk{path: filepath.Join(t.TempDir(), "journal")}
		j, stop := d.run(t, &log)
		j.Add(Entry{Event: Started, Why: "1"})
		j.Add(Entry{Event: Active, Alias: "db", Why: "2"})
		synctest.Wait()
		j.Add(Entry{Event: Active, Alias: "web", Why: "3"})
		stop()
		if got := fileWhys(t, d.path); got != "1 2 3" {
			t.Errorf("without a daemon: %s", got)
		}

		f, err := os.OpenFile(d.path, os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		f.WriteString(`{"time":"2026-03-01T03`)
		f.Close()
		last := time.Now().Add(time.Hour) // the daemon was killed then
		if err := os.Chtimes(d.path, last, last); err != nil {
			t.Fatal(err)
		}
		j, stop = d.run(t, &log)
		j.Add(Entry{Event: Started, Why: "4"}) // perhaps before the file is read
		synctest.Wait()
		j.Add(Entry{Event: Active, Alias: "db", Why: "5"})
		if got := whys(j.Entries("")); got != "1 2 3 alive 4 5" {
			t.Errorf("all: %s", got)
		}
		if got := whys(j.Entries("db")); got != "1 2 alive 4 5" {
			t.Errorf("about db: %s", got)
		}
		stop()
		if got := fileWhys(t, d.path); got != "1 2 3 alive 4 5" {
			t.Errorf("after the restart: %s", got)
		}
		if lines := log.Lines(); len(lines) != 0 {
			t.Errorf("log: %q", lines)
		}
	})
}

// A disk that hangs delays neither Add nor, for long, the end of Run.
func TestJournalOnHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		d := &disk{path: filepath.Join(t.TempDir(), "journal"), hangs: make(chan struct{})}
		defer func() {
			close(d.hangs)
			synctest.Wait() // the write that hung ends before its directory is removed
		}()
		j, stop := d.run(t, &log)
		begin := time.Now()
		for i := range 1000 {
			j.Add(Entry{Event: Healthy, Alias: "db", Why: fmt.Sprint(i)})
		}
		if n := len(j.Entries("db")); n != 1000 {
			t.Errorf("%d entries", n)
		}
		if took := time.Since(begin); took > 0 {
			t.Errorf("Add waited %v", took)
		}
		stop()
		if took := time.Since(begin); took != patience {
			t.Errorf("Run ended after %v", took)
		}
		log.Want(t, 1, "the disk is too slow")
	})
}

// What is added while the disk is busy is written, too, before Run ends.
func TestJournalEndsWhileWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		d := &disk{path: filepath.Join(t.TempDir(), "journal"), hangs: make(chan struct{})}
		if err := os.WriteFile(d.path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		j, stop := d.run(t, &log)
		j.Add(Entry{Event: Started, Why: "1"})
		synctest.Wait()
		j.Add(Entry{Event: Stopped, Why: "2"})
		time.AfterFunc(patience/2, func() { close(d.hangs) })
		stop()
		if got := fileWhys(t, d.path); got != "1 2" {
			t.Errorf("the file: %s", got)
		}
	})
}

// A full disk is logged once. When there is room again, the file gets everything.
func TestJournalOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		d := &disk{path: filepath.Join(t.TempDir(), "journal")}
		j, stop := d.run(t, &log)
		j.Add(Entry{Event: Started, Why: "1"})
		synctest.Wait()
		d.full.Store(true)
		for _, why := range []string{"2", "3"} {
			j.Add(Entry{Event: Active, Alias: "db", Why: why})
			synctest.Wait()
		}
		log.Want(t, 1, "cannot write the journal", "no space left")
		problemtest.Want(t, j.Problems, "working-dir no space left")
		d.full.Store(false)
		time.Sleep(retryAfter)
		synctest.Wait()
		if got := fileWhys(t, d.path); got != "1 2 3" {
			t.Errorf("after the disk was full: %s", got)
		}
		problemtest.Want(t, j.Problems)
		stop()
	})
}

// Memory and file stay small, and an alias that changes all the time does not displace others.
func TestJournalIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		d := &disk{path: filepath.Join(t.TempDir(), "journal")}
		j, stop := d.run(t, &log)
		j.Add(Entry{Event: Active, Alias: "db", Why: "the last failover of db"})
		long := strings.Repeat("連", maxText)
		for i := range 5000 {
			j.Add(Entry{Event: Unhealthy, Alias: "web", Transition: uint64(i), Error: long})
			if i%500 == 0 {
				synctest.Wait()
				if at, err := os.Stat(d.path); err != nil || at.Size() > maxFile {
					t.Fatalf("the file: %v, %v", at.Size(), err)
				}
			}
		}
		if j.bytes > maxBytes {
			t.Errorf("%d bytes in memory", j.bytes)
		}
		if got := whys(j.Entries("db")); got != "the last failover of db" {
			t.Errorf("db: %q", got)
		}
		if web := j.Entries("web"); !web[slices.IndexFunc(web, func(e Entry) bool { return e.Alias == "web" })].Cut {
			t.Error("the first entry about web does not tell that earlier ones are gone")
		}
		stop()
		all, err := Read(d.path)
		if err != nil || !slices.ContainsFunc(all, func(e Entry) bool { return e.Alias == "db" }) {
			t.Errorf("the file lacks db: %v", err)
		}
		last := all[len(all)-1]
		if last.Transition != 4999 || len(last.Error) > maxText+len("…") || !strings.HasSuffix(last.Error, "連…") {
			t.Errorf("the last entry: %+v", last)
		}
	})
}

// The page shows since when each service is active, also if another one has filled the journal since.
func TestRecent(t *testing.T) {
	j := New(Options{})
	for _, e := range []Entry{
		{Event: Active, Alias: "calm"}, {Event: Healthy, Alias: "calm"}, {Event: Active, Alias: "busy"},
		{Event: Active, Alias: "calm", Reason: "reassert"}, {Event: Unhealthy, Alias: "busy"}, {Event: Healthy, Alias: "busy"},
	} {
		j.Add(e)
	}
	for n, want := range map[int]string{2: "calm active, busy active, gap, busy unhealthy, busy healthy", 4: "calm active, gap, busy active, calm active, busy unhealthy, busy healthy", 9: "calm active, calm healthy, busy active, calm active, busy unhealthy, busy healthy"} {
		var got []string
		for _, e := range j.Recent(n) {
			if e.Cut {
				got = append(got, "gap")
			}
			got = append(got, e.Alias+" "+string(e.Event))
		}
		if got := strings.Join(got, ", "); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
}

// A service that fails every few seconds does not push the outages of others out of a report.
func TestPast(t *testing.T) {
	j := New(Options{})
	j.Add(Entry{Event: Active, Alias: "calm"})
	for range 100 {
		j.Add(Entry{Event: Unhealthy, Alias: "busy"})
	}
	j.Add(Entry{Event: Stopped})
	if got := j.Past("", 50); len(got) > 50 || len(got) < 20 || got[0].Alias != "calm" || got[len(got)-1].Event != Stopped || got[0].Cut || !got[1].Cut || got[2].Cut {
		t.Errorf("%d entries: %+v", len(got), got)
	}
	if got := j.Past("calm", 50); len(got) != 2 {
		t.Errorf("about calm: %+v", got)
	}
	if got := j.Past("", 1000); len(got) != 102 || slices.ContainsFunc(got, func(e Entry) bool { return e.Cut }) {
		t.Errorf("with enough room: %d entries", len(got))
	}
}

// TestSignsOfLife: the time of the file says until when the daemon was alive, although nothing happened.
func TestSignsOfLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logtest.Log
		d := &disk{path: filepath.Join(t.TempDir(), "journal")}
		j, stop := d.run(t, &log)
		j.Add(Entry{Event: Started})
		time.Sleep(time.Hour)
		synctest.Wait()
		if file, err := os.Stat(d.path); err != nil || time.Since(file.ModTime()).Abs() > AliveEvery {
			t.Errorf("%v, %v", file, err)
		}
		stop()

		j, stop = d.run(t, &log)
		synctest.Wait()
		j.Add(Entry{Event: Started, Signs: true})
		synctest.Wait()
		stop()
		last := time.Now() // it was killed before the first such sign
		if err := os.Chtimes(d.path, last, last); err != nil {
			t.Fatal(err)
		}
		j, stop = d.run(t, &log)
		synctest.Wait()
		if all := j.Entries(""); all[len(all)-1].Event != Alive {
			t.Errorf("nobody knows until when it was alive: %+v", all)
		}
		stop()
	})
}

// A check whose error changes does not push other entries out of the recent ones.
func TestRecentHasOneLaterError(t *testing.T) {
	j := New(Options{})
	j.Add(Entry{Event: Unhealthy, Alias: "busy", Error: "first"})
	j.Add(Entry{Event: StillUnhealthy, Alias: "calm", Error: "only"})
	for _, err := range []string{"second", "third", "fourth"} {
		j.Add(Entry{Event: StillUnhealthy, Alias: "busy", Error: err})
	}
	if got := j.Recent(3); len(got) != 3 || got[0].Error != "first" || got[0].Cut || got[1].Error != "only" || got[2].Error != "fourth" {
		t.Errorf("got %+v", got)
	}
	if got := j.Entries("busy"); len(got) != 4 {
		t.Errorf("the journal has %+v", got)
	}
}

// A peer can say goodbye while this daemon ends. The next run still finds a clean stop.
func TestStopIsLastEntry(t *testing.T) {
	j := New(Options{})
	for _, event := range []Event{Started, Stopped, Left} {
		j.Add(Entry{Event: event})
	}
	if all := j.Entries(""); all[len(all)-1].Event != Stopped {
		t.Errorf("the journal has %v", all)
	}
}
