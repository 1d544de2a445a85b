package redis

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"murakumo/internal/host/systemd"
)

// fakeUnit is a unit whose journal responds when it gets a line.
type fakeUnit struct {
	unit  systemd.Unit
	lines chan string
}

func (f *fakeUnit) Show(context.Context, ...string) ([]systemd.Unit, error) {
	return []systemd.Unit{f.unit}, nil
}

func (f *fakeUnit) LastLine(context.Context, systemd.Unit) string { return <-f.lines }

func TestFailedStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeUnit{lines: make(chan string)}
		w := startWatch{systemd: f}
		look := func(unit systemd.Unit) {
			f.unit = unit
			w.look(t.Context(), "redis.service", settings{})
		}
		want := func(reason string) {
			t.Helper()
			synctest.Wait()
			if got, _, _ := strings.Cut(w.lastFaults().String(), ":"); got != reason {
				t.Errorf("got %q, want %q", got, reason)
			}
		}
		failed := systemd.Unit{FailedRun: "1"}
		look(failed)
		f.lines <- "Permission denied"
		want("Redis ends with an error when it starts (permission denied)")
		look(systemd.Unit{State: systemd.Changing})
		want("Redis ends with an error when it starts (permission denied)")
		look(failed)
		f.lines <- ">>> 'requirepass two words'"
		want("Redis ends with an error when it starts")
		look(systemd.Unit{}) // an operator has stopped it
		want("")

		look(failed)
		w.forget() // it runs again before the journal responds
		f.lines <- "Permission denied"
		want("")
	})
}
