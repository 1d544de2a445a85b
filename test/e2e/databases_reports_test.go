package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/journal"
	"murakumo/test/e2e/judge"
)

// reportWatch has what the judge needs beside the history and the writers.
type reportWatch struct {
	status *statusWatch
	stalls *stallWatch
}

func (d *databases) watchReports(t *testing.T) reportWatch {
	return reportWatch{watchStatus(t, d.hosts), watchStalls(t, d.bridge)}
}

// judgeReports judges what the daemons have said since the beginning of a fault. The client of the
// virtual IP is the witness. A wrong report does not count if the machine stood still.
// before and after are the primaries before and after the fault.
func (d *databases) judgeReports(t *testing.T, w reportWatch, since time.Time, before, after *host) {
	t.Helper()
	asked := d.hosts[d.random.IntN(len(d.hosts))]
	told := askReports(t, asked, w.status, since)
	trial := told.caseOf(availability.OfService("db"))
	trial.Clients = [][]judge.Request{d.writers.atVIP.since(since)}
	trial.Interval = time.Second // of the polls of the server
	trial.Notice = noticeWithin
	trial.BlindSpots = d.blindSpots(told.during, before, after)
	ruling, stall := judge.Rule(trial), w.stalls.take()
	d.reports.Add(ruling)
	if stall < harmfulStall {
		d.wrongReports.Note(len(ruling.Wrong) > 0)
	}
	if len(ruling.Wrong) == 0 {
		return
	}
	d.note(t, "WRONG REPORT after %s, with a longest stall of %.1f s: %v\n%s",
		d.kind, stall.Seconds(), ruling.Wrong, asked.mrkmctl(t, "why", "db", "--since", since.Format(time.RFC3339), "--story"))
	d.note(t, "%s has recorded:\n%s", after.name, after.recordedStates(t, since.Add(-time.Minute)))
}

// recordedStates returns the states in the journal of a host, a line each. The history is made of them, and does not list them.
func (h *host) recordedStates(t *testing.T, since time.Time) string {
	t.Helper()
	file, err := os.ReadFile(filepath.Join(h.dir, "lib/murakumo/journal.jsonl"))
	must(t, err)
	var text strings.Builder
	for line := range bytes.Lines(file) {
		var e journal.Entry
		if json.Unmarshal(line, &e) == nil && e.Event == journal.State && e.Time.After(since) {
			fmt.Fprintf(&text, "%s %v %s for %.1f s: %s\n", e.Time.Format("15:04:05.0"), e.Names, e.Status, e.Unnoticed, e.Why)
		}
	}
	return text.String()
}

// How long a primary goes without a test write, and how long its lease lasts.
const probeEvery, leaseLasts = 5 * time.Second, 3 * time.Second

// blockedAfter is how long commits wait until that is a problem.
const blockedAfter = 2 * time.Second

// blindSpots returns the times of a fault in which no daemon can know what clients get. The excuses have the reasons.
func (d *databases) blindSpots(during judge.Span, before, after *host) (all []judge.BlindSpot) {
	add := func(from, to time.Time, excuse judge.Excuse) {
		all = append(all, judge.BlindSpot{Span: judge.Span{From: from, To: to}, Excuse: excuse})
	}
	add(during.From, during.To, judge.Doubt) // a server that does not answer the daemon may still serve some clients
	if d.allOffAt.After(during.From) {       // without a survivor, the outage begins with the last sign of life in a journal
		add(during.From, d.allOffAt, judge.NoDaemon)
	}
	if at, filled := d.effects.filledAt[before]; filled {
		add(at, at.Add(probeEvery), judge.Unprobed)
	}
	if at, cut := d.effects.cutAt[before]; cut && after == before {
		add(at, at.Add(leaseLasts), judge.Leased)
	}
	if at, isOff := d.effects.offAt[before]; isOff {
		add(at.Add(-blockedAfter), at.Add(-blockedAfter), judge.Unrecorded) // with the tolerance, it ends at the loss
	}
	if at, paused := d.effects.pausedAt[before]; paused && after == before {
		add(at, d.effects.continuedAt[before], judge.Paused)
	}
	for _, h := range d.data {
		if _, filled := d.effects.filledAt[h]; !filled || h == after {
			continue
		}
		for _, loop := range quickReconnects(d.serverOf(h).logPath()) {
			add(loop.From, loop.To, judge.BetweenPolls)
		}
	}
	return all
}

var streamBegins = regexp.MustCompile(`(?m)^(\S+ \S+) UTC .* started streaming WAL`)

// quickReconnects returns the times in which a PostgreSQL replica has connected three times within two polls, from its log.
func quickReconnects(logPath string) (all []judge.Span) {
	log, _ := os.ReadFile(logPath) // the server may never have run
	var first, second time.Time
	for _, line := range streamBegins.FindAllSubmatch(log, -1) {
		at, err := time.Parse(time.DateTime, string(line[1]))
		if err == nil && at.Sub(first) < 2*time.Second {
			all = append(all, judge.Span{From: first, To: at})
		}
		first, second = second, at
	}
	return all
}
