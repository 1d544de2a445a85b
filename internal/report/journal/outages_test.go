package journal

import (
	"bytes"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/logtest"
)

var witness = netip.MustParseAddr("10.0.0.1")

// runOutages runs the stored outages of a boot on the disk until the returned function is called.
func (d *disk) runOutages(t *testing.T, boot string, m *machine) (j *Journal, stop func()) {
	j = New(d.options(new(logtest.Log)))
	j.SetClock(boot, m.uptime)
	stop = start(t, j.Outages.Run)
	synctest.Wait()
	return j, stop
}

// fail lets web fail for some seconds, and stores that.
func fail(j *Journal, seconds time.Duration) {
	for _, state := range []availability.State{availability.Up, availability.Down, availability.Up} {
		j.Add(Entry{Event: State, Kind: availability.Service, Names: []string{"web"}, Status: state.String()})
		time.Sleep(seconds * time.Second)
	}
	time.Sleep(sighting.Settling)
	now := time.Now()
	j.Outages.Use(func(a *sighting.Archive) {
		a.File(sighting.Evidence{Now: now, Logs: []sighting.Log{Sightings(witness, j.Entries(""), now)}})
	})
	synctest.Wait()
}

// storedLengths returns the seconds of the outages that need no log, and when the last one has ended.
func storedLengths(j *Journal) (all []float64, end time.Time) {
	j.Outages.Use(func(a *sighting.Archive) {
		for _, c := range a.Past(sighting.Evidence{Now: time.Now()}, time.Time{}).Subjects {
			for _, o := range c.Outages {
				all, end = append(all, o.Time(availability.Down).Seconds()), o.To
			}
		}
	})
	return all, end
}

func wantLengths(t *testing.T, j *Journal, want ...float64) (end time.Time) {
	t.Helper()
	got, end := storedLengths(j)
	if !slices.Equal(got, want) {
		t.Errorf("outages of %v s, want %v", got, want)
	}
	return end
}

// A damaged line loses only itself, and a line of a later release stays in the file.
func TestOutagesSurvive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const later = `{"format":2,"outage":12}` + "\n"
		d, m := &disk{path: filepath.Join(t.TempDir(), "journal")}, newMachine()
		path := filepath.Join(filepath.Dir(d.path), outagesName)
		j, stop := d.runOutages(t, "first", m)
		fail(j, 3)
		fail(j, 4)
		fail(j, 5)
		stop()
		j, stop = d.runOutages(t, "second", m)
		wantLengths(t, j, 3, 4, 5)
		stop()

		text, _ := os.ReadFile(path)
		text = bytes.Replace(text, []byte(`"outage":{`), []byte("\x00\x00"), 1)
		if err := os.WriteFile(path, append(text, later+`{"format":1,"outa`...), 0o600); err != nil {
			t.Fatal(err)
		}
		j, stop = d.runOutages(t, "third", m)
		wantLengths(t, j, 4, 5)
		stop()
		if text, err := os.ReadFile(path); err != nil || !bytes.HasSuffix(text, []byte(later)) {
			t.Errorf("%v: %s", err, text)
		}
	})
}

// A disk that is full or hangs delays nobody, and gets everything later.
func TestOutagesOnBadDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, m := &disk{path: filepath.Join(t.TempDir(), "journal"), hangs: make(chan struct{})}, newMachine()
		j, stop := d.runOutages(t, "first", m)
		fail(j, 3)
		wantLengths(t, j, 3)
		d.full.Store(true)
		close(d.hangs)
		fail(j, 4)
		d.full.Store(false)
		time.Sleep(retryAfter)
		stop()
		j, stop = d.runOutages(t, "second", m)
		defer stop()
		wantLengths(t, j, 3, 4)
	})
}

// A step of the clock moves the outages of this boot, also while no daemon runs. Those of earlier boots stay.
func TestOutagesFollowTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, m := &disk{path: filepath.Join(t.TempDir(), "journal")}, newMachine()
		j, stop := d.runOutages(t, "first", m)
		fail(j, 3)
		end := wantLengths(t, j, 3)
		expect := func(moved time.Duration) {
			t.Helper()
			if got := wantLengths(t, j, 3).Sub(end); got != moved {
				t.Errorf("it has moved by %v, want %v", got, moved)
			}
		}
		m.setClock(-time.Hour)
		expect(-time.Hour)
		stop()
		m.setClock(-time.Hour)
		j, stop = d.runOutages(t, "first", m)
		expect(-2 * time.Hour)
		stop()
		j, stop = d.runOutages(t, "second", m)
		defer stop()
		m.setClock(-time.Hour)
		expect(-2 * time.Hour)
	})
}

// The journal of a release is opened an hour after all daemons were stopped. That hour is no outage.
func TestReleasedJournalInventsNoOutage(t *testing.T) {
	compat.Each(t, func(t *testing.T, r compat.Release) {
		var entries []Entry
		for line := range bytes.Lines(r.File(t, "journal.jsonl")) {
			e, _, _ := parse(line)
			entries = append(entries, e)
		}
		stopped := entries[len(entries)-1].Time
		downTime := func(entries []Entry, now time.Time) (sum time.Duration) {
			a, e := new(sighting.Archive), sighting.Evidence{Now: now, Logs: []sighting.Log{Sightings(witness, entries, now)}}
			a.File(e)
			for _, c := range a.Past(e, time.Time{}).Subjects {
				for _, o := range c.Outages {
					sum += o.Time(availability.Down)
				}
			}
			return sum
		}
		before, opened := downTime(entries, stopped), stopped.Add(time.Hour)
		if after := downTime(append(entries, Entry{Time: opened, Event: Started}), opened.Add(time.Minute)); after != before {
			t.Errorf("down for %v, and after the upgrade for %v", before, after)
		}
	})
}
