package dbduty

import (
	"strings"
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/failover"
	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/journal"
)

// dbAlerts tells operators about transactions that are lost or at risk.
type dbAlerts struct{ *dbBase }

// discarded reports that a repair has removed transactions, confirmed or not, from this host.
// Only histories were compared: after a reset of its log, the primary still has the rows.
func (a dbAlerts) discarded(what string) {
	a.Log.Warn("database: transactions were discarded", "alias", a.name, "what", what, "problem", dbreport.GivenUp.Code)
	a.noteLoss(what + " were discarded, because the history of the primary lacks them")
}

// possibleLoss reports that confirmed transactions may be gone.
func (a dbAlerts) possibleLoss(why string) {
	a.Log.Warn("database: confirmed writes may be lost", "alias", a.name, "why", why, "problem", dbreport.GivenUp.Code)
	a.noteLoss(why)
}

// noteLoss sends an alert, and raises the problem that stays until an operator clears it.
func (a dbAlerts) noteLoss(what string) {
	a.State.NoteLoss(a.name, state.Loss{At: time.Now(), What: what})
	a.send(what)
}

// problems returns the problem about the losses that no operator has cleared. oldData are the
// directories that this host keeps aside.
func (a dbAlerts) problems(oldData []string) []problem.Problem {
	var losses []string
	for _, l := range a.State.Losses(a.name) {
		losses = append(losses, "at "+l.At.Local().Format(time.DateTime)+", "+l.What)
	}
	if len(losses) == 0 {
		return nil
	}
	found := dbreport.Losses{Alias: a.name, Detail: strings.Join(losses, "; ")}
	if len(oldData) > 0 {
		found.Kept = ". This host keeps old data in " + strings.Join(oldData, ", ")
	}
	return []problem.Problem{dbreport.GivenUp.With(found)}
}

// orphanedCommits reports that the history of the primary lacks confirmed transactions of this host.
func (a dbAlerts) orphanedCommits(why string) {
	a.Log.Error("database: the history of the primary lacks confirmed transactions of this host",
		"alias", a.name, "why", why, "problem", dbreport.OrphanedCommits.Code)
	a.send(why)
}

// undonePromotion records that a replica accepted writes. It does not notify: discarded does, if clients have written there.
func (a dbAlerts) undonePromotion() {
	a.Log.Warn("database: a replica accepts writes, and is made a replica again; find out what has promoted it", "alias", a.name)
	const why = "its replica accepted writes, although the daemon had not promoted it. The daemon makes it a replica again"
	a.Journal.Add(journal.Entry{Event: journal.Attention, Alias: a.name, Why: why})
}

// syncLapse records that commits may have waited for no replica.
func (a dbAlerts) syncLapse() {
	a.Log.Warn("database: synchronous commits were not guaranteed; find out what has changed the settings of the server", "alias", a.name)
	const why = "a setting of the server has changed, so commits were not sure to wait for a replica. " +
		"Unless the database is paused, the daemon restores it. A failover can lose the commits in between"
	a.Journal.Add(journal.Entry{Event: journal.Attention, Alias: a.name, Why: why})
}

// send writes to the journal, and notifies.
func (a dbAlerts) send(why string) {
	a.Journal.Add(journal.Entry{Event: journal.Attention, Alias: a.name, Why: why})
	transition := failover.Transition{Name: a.name, Addr: a.Self, Kind: failover.KindActivity, Status: "inactive"}
	a.Notices.NotifyFailure(transition, why)
}
