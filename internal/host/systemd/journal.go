package systemd

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/lib/clue"
	"murakumo/internal/lib/terminal"
)

// This file reads the journal. Its disk can hang, and then journalctl does not end when it is killed.
// So the way of a failover uses readJournalOrGiveUp, and only the background uses readJournal.

const (
	// journalTimeout is how long an error waits for the journal.
	journalTimeout = 500 * time.Millisecond
	// journalPatience is how long the journal may take in the background.
	journalPatience = 10 * time.Second
	// journalLag is the time that the journal gets to store the last lines of a process.
	journalLag = 200 * time.Millisecond
)

// readJournal returns what journalctl prints. It returns only when journalctl has ended, so a caller
// that reads once at a time collects no processes.
func readJournal(ctx context.Context, args ...string) []byte {
	ctx, cancel := context.WithTimeout(ctx, journalPatience)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "journalctl", append([]string{"--quiet", "--output=cat"}, args...)...).Output()
	return out
}

// readJournalOrGiveUp is [readJournal], but returns nil as soon as ctx is done.
func readJournalOrGiveUp(ctx context.Context, args ...string) []byte {
	found := make(chan []byte, 1)
	go func() { found <- readJournal(ctx, args...) }()
	select {
	case out := <-found:
		return out
	case <-ctx.Done():
		return nil
	}
}

// LinesSince returns up to 200 lines of a unit since a time, or nil as soon as ctx is done.
func LinesSince(ctx context.Context, unit string, since time.Time) []byte {
	return readJournalOrGiveUp(ctx, "--lines=200", sinceFlag(since), "--unit="+unit)
}

// LastLines returns the last lines that the processes of a unit have logged, each with its time. Those of systemd are left out:
// in a crash loop, they would be all. It returns nil as soon as ctx is done.
func LastLines(ctx context.Context, unit string, count int) (lines []string) {
	out := readJournalOrGiveUp(ctx, "--output=short", "--no-hostname", "--lines="+strconv.Itoa(count), "_SYSTEMD_UNIT="+unit)
	for line := range strings.Lines(string(out)) {
		lines = append(lines, terminal.Printable(strings.TrimSuffix(line, "\n")))
	}
	return lines[max(0, len(lines)-count):] // an entry can have many lines
}

// lastLineSince returns the last line since a time that passes some filters of journalctl, or "".
// It gives up after journalTimeout.
func lastLineSince(ctx context.Context, since time.Time, filters ...string) string {
	ctx, cancel := context.WithTimeout(ctx, journalTimeout)
	defer cancel()
	// Without --reverse, systemd 252 prints the first entry since a time.
	args := append([]string{"--reverse", "--lines=1", sinceFlag(since)}, filters...)
	return lastLineOf(readJournalOrGiveUp(ctx, args...))
}

// LastLine returns the last line that a unit has logged in its FailedRun, or "". It can hang with the journal.
func (Client) LastLine(ctx context.Context, unit Unit) string {
	select {
	case <-time.After(journalLag):
		return lastLineOf(readJournal(ctx, "--reverse", "--lines=1", "_SYSTEMD_INVOCATION_ID="+unit.FailedRun))
	case <-ctx.Done():
		return ""
	}
}

// LastLineWithClues is [Client.LastLine], with the clues of an earlier line.
func (c Client) LastLineWithClues(ctx context.Context, unit Unit) string {
	line := c.LastLine(ctx, unit)
	if line == "" {
		return ""
	}
	return withClues(line, readJournal(ctx, "--reverse", clueLines, "_SYSTEMD_INVOCATION_ID="+unit.FailedRun))
}

// clueLines is how far back the cause of a failure is looked for.
const clueLines = "--lines=5"

// withClues adds to the last line of a log the clues of the nearest line that has new ones. Many programs end
// with a summary, such as "test failed". latest has the end of that log, the last line first.
func withClues(last string, latest []byte) string {
	if clue.SystemError(last) != "" {
		return last
	}
	known := clue.In(last)
	isNew := func(c string) bool { return !slices.Contains(known, c) }
	for line := range strings.Lines(string(latest)) {
		if clues := clue.In(line); slices.ContainsFunc(clues, isNew) {
			return last + " (its last lines also name: " + strings.Join(clues, ", ") + ")"
		}
	}
	return last
}

// LastOutput returns the last lines of the main process in the FailedRun of a unit, as it has
// written them. It can hang with the journal.
func (Client) LastOutput(ctx context.Context, unit Unit, lines int) string {
	return string(readJournal(ctx, "--lines="+strconv.Itoa(lines),
		"_SYSTEMD_INVOCATION_ID="+unit.FailedRun, "_PID="+strconv.Itoa(unit.FailedPID)))
}

// sinceFlag returns the flag of journalctl that leaves out the entries before a time.
func sinceFlag(t time.Time) string {
	return fmt.Sprintf("--since=@%d.%06d", t.Unix(), t.Nanosecond()/1000)
}

// lastLineOf returns the last line of an entry, which can have several.
func lastLineOf(entry []byte) string {
	text := strings.TrimSpace(string(entry))
	return printable(text[strings.LastIndexByte(text, '\n')+1:])
}
