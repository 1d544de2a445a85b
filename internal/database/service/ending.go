package service

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/database"
	"murakumo/internal/host/systemd"
)

// This file finds out why a server has ended. No text of a log leaves it: a line only chooses among
// known words.

// Trace is what a server has left since a moment at which it ran.
type Trace struct {
	Product string
	Unit    string // "": it has none
	Since   time.Time
	// Log returns what it has written to its files since then.
	Log func() []byte
	// Parse returns the first ending in a log of this product.
	Parse func(log []byte) database.Ending
}

// lastLinesWithin is how long the server and systemd get to write their last lines.
const lastLinesWithin = 200 * time.Millisecond

// Ending returns what the server has logged, or else what systemd has seen. A server that is killed
// logs nothing, and one without a file logs to the journal.
func (t Trace) Ending(ctx context.Context) database.Ending {
	hasUnit := t.Unit != "" && systemd.Runs()
	var state systemd.Properties
	if hasUnit { // at once, because the next start clears it. After an error, it is empty
		state, _ = systemd.ReadOne(ctx, "Result,ExecMainCode,ExecMainStatus", t.Unit)
	}
	select {
	case <-time.After(lastLinesWithin):
	case <-ctx.Done():
	}
	found := t.Parse(t.Log())
	if found.Reason == "" && hasUnit {
		lines := firstRun(systemd.LinesSince(ctx, t.Unit, t.Since))
		found = mostPrecise(found, t.Parse(lines), endingInJournal(lines), endingOfUnit(state))
	}
	found.Product = t.Product
	return found
}

// MarkLog implements [database.Traceable] for a server whose log files its owner reads.
func (s Service) MarkLog(parse func(log []byte) database.Ending) func(context.Context) database.Ending {
	mark := LogPositionNow(s.Owner, s.Log)
	return func(ctx context.Context) database.Ending {
		return Trace{Product: s.Name, Unit: s.Unit, Since: mark.at, Log: mark.Read, Parse: parse}.Ending(ctx)
	}
}

// mostPrecise returns the first ending that is known. A crash without a reason gets that of a later one.
func mostPrecise(all ...database.Ending) (best database.Ending) {
	for _, e := range all {
		lacksReason := best.Kind == database.Crashed && best.Reason == ""
		if best.Kind == 0 || lacksReason && e.Kind == database.Crashed {
			best = e
		}
	}
	return best
}

// Crash returns a crash with the first of the reasons that is known.
func Crash(reasons ...string) database.Ending {
	return database.Ending{Kind: database.Crashed, Reason: cmp.Or(reasons...)}
}

// Signal returns words for the number of a signal, or "" if no signal has that number.
func Signal(number string) string {
	n, _ := strconv.Atoi(number) // no signal has the number 0
	name := unix.SignalName(syscall.Signal(n))
	if name == "" {
		return ""
	}
	return fmt.Sprintf("signal %d (%s)", n, name)
}

const outOfMemory = "the OOM killer ended it"

// What systemd writes to the journal of a unit.
var (
	killedByKernel = regexp.MustCompile(`^\S+\.service: (A process of this unit has been killed by the OOM killer|Failed with result 'oom-kill')`)
	mainExit       = regexp.MustCompile(`^\S+\.service: Main process exited, code=(killed|dumped|exited), status=(\d{1,3})/`)
	stopOrdered    = regexp.MustCompile(`^Stopping `)
	endedWell      = regexp.MustCompile(`^\S+\.service: (Deactivated successfully|Succeeded)\.`)
	lastLineOfRun  = regexp.MustCompile(`(?m)^\S+\.service: (Deactivated successfully|Succeeded|Failed with result '[a-z-]+')\.$`)
)

// firstRun returns the journal of a unit up to the end of its first run. How a later start has
// failed says nothing about the server that has ended.
func firstRun(lines []byte) []byte {
	if end := lastLineOfRun.FindIndex(lines); end != nil {
		return lines[:end[1]]
	}
	return lines
}

// endingInJournal returns how a run of a unit has ended. Unlike its result, that outlasts a restart.
func endingInJournal(lines []byte) (found database.Ending) {
	isOrdered := false // a unit that ignores failures also ends well after a crash
	for line := range strings.Lines(string(lines)) {
		exit := mainExit.FindStringSubmatch(line)
		switch {
		case killedByKernel.MatchString(line): // it can follow the line with the signal
			return Crash(outOfMemory)
		case stopOrdered.MatchString(line):
			isOrdered = true
		case endedWell.MatchString(line) && isOrdered && found.Kind == 0:
			found = database.Ending{Kind: database.ShutDown}
		case exit == nil, found.Kind != 0:
		case exit[1] != "exited":
			found = Crash(Signal(exit[2]))
		case exit[2] != "0":
			found = Crash("exit status " + exit[2])
		}
	}
	return found
}

// The values of ExecMainCode for a process that a signal has ended, see waitid(2).
const codeKilled, codeDumped = "2", "3"

// endingOfUnit returns how the main process of a unit has ended. The journal lacks that if its disk is
// full, and if the unit ignores failures, as Debian's unit of PostgreSQL does.
func endingOfUnit(p systemd.Properties) database.Ending {
	switch code := p["ExecMainCode"]; {
	case p["Result"] == "oom-kill":
		return Crash(outOfMemory)
	case code == codeKilled && p["ExecMainStatus"] == strconv.Itoa(int(unix.SIGTERM)): // with which systemd stops a unit
		return database.Ending{Kind: database.ShutDown}
	case code == codeKilled, code == codeDumped:
		return Crash(Signal(p["ExecMainStatus"]))
	}
	return database.Ending{}
}
