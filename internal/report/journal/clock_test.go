package journal

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/logtest"
)

// machine has a boot clock that can jump. Virtual time is its wall clock.
type machine struct {
	began time.Time
	ahead atomic.Int64
}

func newMachine() *machine { return &machine{began: time.Now().Add(-24 * time.Hour)} }

func (m *machine) uptime() time.Duration { return time.Since(m.began) + time.Duration(m.ahead.Load()) }

// setClock lets the wall clock gain on the boot clock.
func (m *machine) setClock(by time.Duration) { m.ahead.Add(int64(-by)) }

// ages returns how long ago the entries of an event were.
func ages(entries []Entry, event Event) (all []time.Duration) {
	for _, e := range entries {
		if e.Event == event {
			all = append(all, time.Since(e.Time))
		}
	}
	return all
}

// After a step, each entry is as long ago as before: in this run, in the file, and after a crash and a boot.
func TestStepOfTheClockKeepsAges(t *testing.T) {
	for _, step := range []time.Duration{30 * time.Second, time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			m, d := newMachine(), &disk{path: filepath.Join(t.TempDir(), "journal")}
			j, stop := d.run(t, new(logtest.Log))
			j.SetClock("first", m.uptime)
			j.Add(Entry{Event: Started, Signs: true})
			j.Add(Entry{Event: Lost})
			time.Sleep(8 * time.Second)
			// Virtual time cannot jump, so the past moves instead.
			rewritten := j.Entries("")
			stop()
			if err := os.Remove(d.path); err != nil {
				t.Fatal(err)
			}
			j, stop = d.run(t, new(logtest.Log))
			for _, e := range rewritten {
				e.Time = e.Time.Add(-step)
				j.Add(e)
			}
			j.SetClock("first", m.uptime)
			j.Add(Entry{Event: Lost})
			time.Sleep(time.Minute)
			synctest.Wait()
			want := []time.Duration{68 * time.Second, time.Minute}
			if got := ages(j.Entries(""), Lost); !slices.Equal(got, want) {
				t.Errorf("%v: %v ago", step, got)
			}
			stop()
			if got, err := Read(d.path); err != nil || !slices.Equal(ages(got, Lost), want) {
				t.Errorf("%v, in the file: %+v, %v", step, got, err)
			}
			j, stop = d.run(t, new(logtest.Log))
			defer stop()
			j.SetClock("second", newMachine().uptime)
			synctest.Wait()
			if got := j.Entries(""); !slices.Equal(ages(got, Lost), want) || len(ages(got, Alive)) != 1 {
				t.Errorf("%v, after a boot: %+v", step, got)
			}
		})
	}
}

// The boot clock tells a step of the wall clock from a suspension.
func TestOnlyASuspensionIsAStandstill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, j := newMachine(), New(Options{})
		j.SetClock("boot", m.uptime)
		j.beat(j.clock.steady())
		j.Add(Entry{Event: Lost})
		time.Sleep(time.Hour)
		m.setClock(time.Hour)
		j.beat(j.clock.steady())
		if got := j.Entries(""); whys(got) != "lost clock-set" || got[1].Seconds != 3600 || time.Since(got[0].Time) != 0 {
			t.Errorf("after a step: %+v", got)
		}
		time.Sleep(time.Hour)
		j.beat(j.clock.steady())
		if got := j.Entries(""); whys(got) != "lost clock-set unseen" || got[2].Seconds != 3600 {
			t.Errorf("after a suspension: %+v", got)
		}
	})
}
