package redis

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/host/systemd"
)

// fakeUnit is a unit whose journal responds when it gets a line.
type fakeUnit struct {
	unit   systemd.Unit
	lines  chan string
	output string
}

func (f *fakeUnit) Show(context.Context, ...string) ([]systemd.Unit, error) {
	return []systemd.Unit{f.unit}, nil
}

func (f *fakeUnit) LastLine(context.Context, systemd.Unit) string { return <-f.lines }

func (f *fakeUnit) LastOutput(context.Context, systemd.Unit, int) string { return f.output }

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
		f.lines <- "can't open config file '/etc/redis/redis.conf': Permission denied"
		want("Redis ends with an error when it starts (/etc/redis/redis.conf, permission denied)")
		look(failed)
		f.lines <- ">>> 'requirepass two words'"
		want("Redis ends with an error when it starts")
		f.output = "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\nwrong\n"
		look(failed)
		f.lines <- "wrong"
		want("Redis ends with an error when it starts (its configuration")
		look(systemd.Unit{}) // an operator has stopped it
		want("")

		look(failed)
		w.forget() // it runs again before the journal responds
		f.lines <- "Permission denied"
		want("")
	})
}

// logOf returns lines of the log of a process.
func logOf(pid string, lines ...string) (log string) {
	for _, line := range lines {
		log += pid + ":M 02 Jan 2026 03:04:05.678 " + line + "\n"
	}
	return log
}

func TestLastErrors(t *testing.T) {
	const begins = "# oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo"
	start := func(pid string, lines ...string) string {
		return strings.Replace(logOf(pid, begins), ":M", ":C", 1) + logOf(pid, "# Configuration loaded", "# WARNING Memory overcommit must be enabled!") + logOf(pid, lines...)
	}
	const initialized, notice = "# Server initialized", "* Running mode=standalone, port=6379."
	for name, c := range map[string]struct{ log, want string }{
		"newer data": {
			start("7", "* Reading RDB base file on AOF loading...", "# Can't handle RDB format version 11", "# AOF loading aborted", "# Unrecoverable error"),
			"Can't handle RDB format version 11; AOF loading aborted; Unrecoverable error",
		},
		"one error":             {start("7", "# Failed listening on port 6379 (TCP), aborting."), "Failed listening on port 6379 (TCP), aborting"},
		"no error":              {start("7"), ""},
		"another process":       {start("6", "# old"), ""},
		"same process ID":       {start("7", "# old") + start("7"), ""},
		"the next start":        {start("7", "# own") + start("8", "# next"), "own"},
		"it went on":            {start("7", "# harmless", "* Loading RDB"), ""},
		"clients were in":       {start("7", "* Ready to accept connections tcp", "# from a script"), ""},
		"loglevel notice":       {start("7", notice, initialized, "# bad data"), "bad data"},
		"Valkey":                {logOf("7", "* oO0OoO0OoO0Oo Valkey is starting", "* Server initialized", "# bad data"), "bad data"},
		"loglevel warning":      {start("7", initialized, "# from a script"), ""},
		"notices only later":    {start("7", initialized, "* DB saved on disk", "# from a script"), ""},
		"a script's start":      {logOf("7", begins, "# from a script"), ""},
		"a start after clients": {start("7", notice, "* Ready to accept connections") + start("7", "# from a script"), ""},
		"without its start":     {logOf("7", "# from a script"), ""},
		"a password":            {start("7", "# Error in applying operation '>it's secret': Syntax error"), "Error in applying operation …"},
		"not printable":         {start("7", "# a\x1b[2J"), "a…"},
	} {
		if got := lastErrors(c.log, 7); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// TestLogSince: a log that is older than a start says nothing about it.
func TestLogSince(t *testing.T) {
	s := settings{logFile: filepath.Join(t.TempDir(), "redis.log")}
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		t.Fatal(err)
	}
	began := time.Duration(now.Nano())
	if err := os.WriteFile(s.logFile, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := logSince(s, began); got != "text" {
		t.Errorf("got %q of a log that the start has written", got)
	}
	if err := os.Chtimes(s.logFile, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	if got := logSince(s, began); got != "" {
		t.Errorf("got %q of an older log", got)
	}
}
