package duty

import (
	"murakumo/internal/core/failover"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/report/journal"
)

// dbAlerts tells operators about transactions that are lost or at risk.
type dbAlerts struct{ *dbBase }

// discarded reports that a repair has removed transactions, confirmed or not, from this host.
// Only histories were compared: after a reset of its log, the primary still has the rows.
func (a dbAlerts) discarded(what string) {
	a.Log.Warn("database: transactions were discarded", "alias", a.name, "what", what)
	a.send(what + " were discarded, because the history of the primary lacks them")
}

// possibleLoss reports that confirmed transactions may be gone.
func (a dbAlerts) possibleLoss(why string) {
	a.Log.Warn("database: confirmed writes may be lost", "alias", a.name, "why", why)
	a.send(why)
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
