package redis

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/core/problem"
	"murakumo/internal/host/systemd"
	"murakumo/internal/lib/clue"
	"murakumo/internal/lib/shell"
)

// This file finds out why the server does not start. Redis reports a wrong configuration, and a directory that
// it cannot enter, before it opens its log. So only systemd knows of that. All later errors are in the log.

// unitReader is the part of [systemd.Client] that a startWatch needs.
type unitReader interface {
	Show(ctx context.Context, names ...string) ([]systemd.Unit, error)
	LastLine(ctx context.Context, unit systemd.Unit) string
	LastOutput(ctx context.Context, unit systemd.Unit, lines int) string
}

// startWatch knows how the last start of the server has failed.
type startWatch struct {
	systemd unitReader
	reading atomic.Bool                    // the journal is read
	faults  atomic.Pointer[problem.Faults] // each change stores another pointer
}

// lastFaults returns why the last start has failed, or nil.
func (w *startWatch) lastFaults() problem.Faults {
	if faults := w.faults.Load(); faults != nil {
		return *faults
	}
	return nil
}

// forget also discards the result of a look that is under way.
func (w *startWatch) forget() { w.faults.Store(new(problem.Faults)) }

// look examines the unit of a server that does not run. It does not wait for the log or the journal, whose disks can hang.
func (w *startWatch) look(ctx context.Context, name string, s settings) {
	before := w.faults.Load()
	units, err := w.systemd.Show(ctx, name)
	if err != nil || units[0].State == systemd.Changing { // the next start has no result yet
		return
	}
	unit := units[0]
	if unit.FailedRun == "" {
		w.forget()
		return
	}
	if w.reading.Swap(true) {
		return
	}
	go func() {
		defer w.reading.Store(false)
		failure := failedStart{Unit: shell.Word(name), Log: shownPath(s.logFile, "its log")}
		reason := lastErrors(logSince(s, unit.FailedAt), unit.FailedPID)
		if reason == "" {
			ctx := context.WithoutCancel(ctx)
			last := w.systemd.LastLine(ctx, unit) // this also gives the journal time to catch up
			if clue.SystemError(last) != "" {
				reason = strings.Join(clue.In(last), ", ")
			} else {
				reason = configError(w.systemd.LastOutput(ctx, unit, outputLines))
			}
		}
		if reason != "" {
			failure.Hint = fmt.Sprintf(" (%s)", reason)
		}
		w.faults.CompareAndSwap(before, new(startFails.With(failure)))
	}()
}

// logSince returns the end of the log, or "" if nothing was written to it since a time of CLOCK_MONOTONIC.
// After a boot, a start that logs nothing can have the process ID of the last one in the log.
func logSince(s settings, began time.Duration) string {
	const fileTimeLag = time.Second // the times of files come from a coarser clock
	var now unix.Timespec
	if !path.IsAbs(s.logFile) || unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) != nil {
		return ""
	}
	f, _, err := open(s.logFile, os.O_RDONLY, s.writers)
	if err != nil {
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || time.Since(info.ModTime()) > time.Duration(now.Nano())-began+fileTimeLag {
		return ""
	}
	text, _ := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-maxCrashLog), maxCrashLog))
	return string(text)
}

var (
	// startLine matches a line of the log: its process, its role, its level and its text. # is the level of errors.
	startLine = regexp.MustCompile(`^(\d+):([CMS]) .{0,30}? ([#*.-]) (.*)`)
	// noError matches what a start that succeeds also logs at that level.
	noError = regexp.MustCompile(`^(WARNING|Server initialized|Configuration loaded|\w+ version=)`)
	// unsafeRest matches the rest of a line from where it quotes its input, which can be a password in
	// a rule of the ACL, or is not printable.
	unsafeRest = regexp.MustCompile(`(\B'|["\x60]|[^ -~]).*`)
)

// lastErrors returns the errors with which the last start of a process ends in a log, or "". Redis
// logs the reason, and then what has failed because of it, and no line tells which is which. A server that may have
// accepted clients is not quoted: they can write to the log. That it accepts them is only a notice, so a start that
// logs no notices is quoted only if it ends before it reads its data.
func lastErrors(log string, pid int) string {
	const maxLines, maxText = 4, 200
	var last []string
	var isStarting, logsNotices bool
	for line := range strings.Lines(log) {
		match := startLine.FindStringSubmatch(line)
		if match == nil || match[1] != strconv.Itoa(pid) {
			continue
		}
		switch role, level, text := match[2], match[3], match[4]; {
		case strings.HasPrefix(text, "oO0OoO0OoO0Oo") && (role == "C" || level != "#"): // no warning of a script
			isStarting, logsNotices, last = true, level != "#", nil
		case strings.Contains(strings.ToLower(text), "ready to accept connections"),
			strings.HasPrefix(text, "Server initialized") && !logsNotices:
			return "" // a script can also log what looks like another start
		case level != "#":
			logsNotices, last = true, nil
		case noError.MatchString(text):
			last = nil
		case isStarting:
			text = unsafeRest.ReplaceAllString(text[:min(len(text), maxText)], "…")
			last = append(last, strings.TrimRight(text, ". "))
		}
	}
	return strings.Join(last[max(0, len(last)-maxLines):], "; ")
}
