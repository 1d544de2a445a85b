package database

import "net/netip"

// This file decides whether data count. They do only with proof (rule 12).

// Verdict is what data are worth.
type Verdict string

// The verdicts.
const (
	// Complete data have every confirmed transaction that their host ever had. Only they count in a takeover.
	Complete Verdict = "complete"
	// Incomplete data may lack some. They count again when they have got everything from a primary.
	Incomplete Verdict = "incomplete"
	// Foreign data are not known to be those of the database. They are left alone (rule 22).
	Foreign Verdict = "foreign"
)

// Judgement is a verdict with its reason.
type Judgement struct {
	Verdict Verdict
	Why     string
	// Usable reports that the data are a true state of the database, if perhaps an old one.
	Usable bool
	// Backup reports that they are foreign because somebody has restored them, so that an operator can choose them.
	Backup bool
}

// Watermark is what a host stores beside its data, on the disk of the daemon. Nothing waits for that, so it can be a few seconds old.
type Watermark struct {
	// SystemID is that of the data when they were complete last, and Run that of their server; "": this host never had complete data.
	SystemID string `json:"system,omitempty"`
	RunID    string `json:"run,omitempty"`
	// Confirmed is how far this host has had transactions that it knows to be confirmed.
	Confirmed History `json:"confirmed,omitzero"`
	// Lineage and Hosts are those of the notes that this host has seen. The arbiter can lose them.
	Lineage   Lineage      `json:"lineage,omitzero"`
	DataHosts []netip.Addr `json:"hosts,omitempty"`
}

// Judge returns the verdict on the data of a server. system is that of the database, "" before an operator has chosen any data.
// Without promise, commits wait for no replica, and old data are as good as any.
func Judge(s Status, system string, m Watermark, promise bool) Judgement {
	switch {
	case s.Empty, s.RepairIncomplete:
		return Judgement{Verdict: Incomplete, Why: s.NoCopy().Error()}
	case system == "" && !s.Restored:
		return Judgement{Verdict: Complete, Usable: true}
	case s.Restored:
		return Judgement{Verdict: Foreign, Why: "its data are a restored backup", Backup: true}
	case s.SystemID != system:
		return Judgement{Verdict: Foreign, Why: "it has the data of another database"}
	case s.NeverJoined:
		return Judgement{Verdict: Foreign, Why: "its data were not copied from this database. They have the same identifier, as those of hosts made from one image"}
	case s.Timeline == 0: // its server has not run yet
		return Judgement{Verdict: Incomplete, Why: "its server has not said how far its data go"}
	case m.Lineage.excludes(s.History):
		return Judgement{Verdict: Foreign, Why: "its data are from a promotion that no daemon has made, such as that of a restored backup", Backup: true}
	case s.Filtered:
		return Judgement{Verdict: Incomplete, Why: "its settings leave out rows"}
	case !m.Lineage.isZero() && !m.Lineage.has(s.History):
		return Judgement{Verdict: Incomplete, Why: "its data are older than all promotions that the arbiter remembers"}
	case !promise:
	case s.LostTransactions:
		return Judgement{Verdict: Incomplete, Why: "it has lost transactions that it had: somebody has changed its replication, or has set its disk back", Usable: true}
	case m.SystemID != system:
		return Judgement{Verdict: Incomplete, Why: "this daemon has never seen its data as new as those of a primary", Usable: true}
	case s.Writable && s.RunID != "" && s.RunID == m.RunID: // it has been the primary all the time
	case !s.Contains(m.Confirmed):
		return Judgement{Verdict: Incomplete, Why: "its data have gone back: they lack confirmed transactions that this host had", Usable: true}
	case s.Volatile && m.RunID != "" && s.RunID != m.RunID:
		return Judgement{Verdict: Incomplete, Why: "its server has started again, and has only what it had saved", Usable: true}
	}
	return Judgement{Verdict: Complete, Usable: true}
}

// judge returns the verdict on the data of this host.
func (t *step) judge() Judgement {
	if t.Rebuild {
		return Judgement{Verdict: Incomplete, Why: t.Server.NoCopy().Error()}
	}
	s := t.Server
	s.History = t.Shown
	s.NeverJoined = t.isStranger() && (t.Token == 0 || t.isStrangerTo(t.Note))
	return Judge(s, t.System, t.Mark, t.rule.Synchronous > 0)
}

// hasData reports whether this host has data that it may halt, report and follow with.
func (t *step) hasData() bool {
	return !t.Server.Empty && !t.Server.RepairIncomplete && !t.Rebuild && !t.judge().Backup
}
