package journal

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// running returns a journal with a file, which has run for a minute and a second. Its disk is full while *full is true.
func running(t *testing.T, full *bool) *Journal {
	write := func(do func(string, []byte) error) func(string, []byte) error {
		return func(path string, data []byte) error {
			if *full {
				return syscall.ENOSPC
			}
			return do(path, data)
		}
	}
	j := New(Options{
		Path: filepath.Join(t.TempDir(), "journal"), Log: slog.New(slog.DiscardHandler), Append: write(appendFile),
		Replace: write(func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }),
	})
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(func() { cancel(); synctest.Wait() })
	go func() { _ = j.Run(ctx) }()
	time.Sleep(time.Minute + time.Second)
	synctest.Wait()
	return j
}

// standStill makes the last pulse older: virtual time skips no timer.
func (j *Journal) standStill(d time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.pulse.last = j.pulse.last.Add(-d)
}

func TestStandstillPrecedesTheNextEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := running(t, new(bool))
		j.standStill(29 * time.Second)
		j.Add(Entry{Event: Lost})
		time.Sleep(time.Minute)
		synctest.Wait()
		got, err := Read(j.opts.Path)
		if err != nil || len(got) != 2 || got[0].Event != Unseen || got[0].Seconds != 30 {
			t.Errorf("%+v, %v", got, err)
		}
	})
}

func TestNoSignOfLifeHidesAStandstill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := false
		j := running(t, &full)
		before := time.Now()
		full = true
		j.standStill(29 * time.Second)
		time.Sleep(time.Minute)
		synctest.Wait()
		if file, err := os.Stat(j.opts.Path); err != nil || file.ModTime().After(before) {
			t.Errorf("%v, %v", file, err)
		}
		if !slices.ContainsFunc(j.Entries(""), func(e Entry) bool { return e.Event == Unseen }) {
			t.Error("it is not noted")
		}
	})
}

func TestBusyMachineDoesNotStandStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := running(t, new(bool))
		j.standStill(time.Second)
		time.Sleep(time.Minute)
		if got := j.Entries(""); len(got) != 0 {
			t.Errorf("%+v", got)
		}
	})
}

func TestTimerShowsAShortStandstill(t *testing.T) {
	const heartbeat = 300 * time.Millisecond
	for name, c := range map[string]struct {
		rests, wakesAfter time.Duration
		want              []float64 // the seconds of the entries
	}{
		"it stands still":   {heartbeat, 2200 * time.Millisecond, []float64{2.2}},
		"it is only busy":   {heartbeat, 1900 * time.Millisecond, nil},
		"it rests for long": {3 * time.Second, 3500 * time.Millisecond, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := running(t, new(bool))
			j.Expect(time.Now().Add(c.rests))
			time.Sleep(c.wakesAfter)
			j.Expect(time.Time{})
			time.Sleep(time.Minute)
			var got []float64
			for _, e := range j.Entries("") {
				if got = append(got, e.Seconds); e.Event != Unseen || e.Reason != "" {
					t.Errorf("%s: %+v", name, e)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestStarvingAfterAStandstill(t *testing.T) {
	for name, c := range map[string]struct {
		starves time.Duration // so long, each wait takes half a second
		want    []float64     // the seconds of the entries
	}{
		"it runs at once": {0, []float64{30}},
		"it starves":      {10 * time.Second, []float64{30, 10}},
		"it never ends":   {time.Hour, []float64{30, 60}},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := New(Options{Log: slog.New(slog.DiscardHandler)})
			resumed := time.Now()
			j.beat(resumed.Add(-30 * time.Second))
			j.beat(resumed)
			j.noteStarving(j.starvesUntil(func(d time.Duration) bool {
				if time.Since(resumed) < c.starves {
					d = time.Second / 2
				}
				time.Sleep(d)
				return true
			}))
			var got []float64
			for _, e := range j.Entries("") {
				got = append(got, e.Seconds)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: unseen for %v s, want %v", name, got, c.want)
			}
		})
	}
}
