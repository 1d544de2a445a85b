package e2e

import (
	"testing"
	"time"

	"murakumo/internal/core/availability"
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
func (d *databases) judgeReports(t *testing.T, w reportWatch, since time.Time) {
	t.Helper()
	asked := d.hosts[d.random.IntN(len(d.hosts))]
	told := askReports(t, asked, w.status, since)
	trial := told.caseOf(availability.OfService("db"))
	trial.Clients = [][]judge.Request{d.writers.atVIP.since(since)}
	trial.Interval = time.Second // of the polls of the server
	trial.Notice = noticeWithin
	// A server that does not answer the daemon may still serve some clients.
	trial.BlindSpots = []judge.BlindSpot{{Span: told.during, Excuse: judge.Doubt}}
	if d.allOffAt.After(since) { // without a survivor, the outage begins with the last sign of life in a journal
		trial.BlindSpots = append(trial.BlindSpots, judge.BlindSpot{Span: judge.Span{From: since, To: d.allOffAt}, Excuse: judge.NoDaemon})
	}
	ruling, stall := judge.Rule(trial), w.stalls.take()
	d.reports.Add(ruling)
	if len(ruling.Wrong) == 0 {
		return
	}
	d.note(t, "WRONG REPORT after %s, with a longest stall of %.1f s: %v\n%s",
		d.kind, stall.Seconds(), ruling.Wrong, asked.mrkmctl(t, "why", "db", "--since", since.Format(time.RFC3339)))
	if stall < harmfulStall {
		d.wrongReports++
	}
}
