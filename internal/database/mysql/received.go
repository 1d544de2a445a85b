package mysql

import "sync"

// receiveTracker remembers how far a replica has received the binary log of its source, to detect a
// lost relay log. CHANGE MASTER and RESET SLAVE delete transactions that were not applied, and the
// replica may have acknowledged them.
type receiveTracker struct {
	mu         sync.Mutex  // guards all fields
	run        string      // the server's run to which at belongs
	account    string      // the replication account to which at belongs
	at         coordinates // the highest coordinates received
	applied    bool        // everything up to at was applied
	lost       bool        // the replica went back behind at before it had applied everything
	rolledBack bool        // see errRolledBack
}

// observe records how far a replica is, and reports whether it has lost transactions. While a
// replica follows by GTID, it has acknowledged nothing.
func (x *receiveTracker) observe(run string, r replicaStatus) (lost bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r == nil || r.byGTID() {
		return x.lost || x.rolledBack
	}
	at := r.received()
	// After a crash, the replica receives some transactions again.
	if !x.lost && (x.run != run || x.account != r["Source_User"]) {
		x.run = run
		x.account = r["Source_User"]
		x.at = at
	}
	x.lost = at.compare(x.at) < 0 && !x.applied
	if !x.lost {
		x.at = at
		x.applied = r.applied() == at
	}
	return x.lost || x.rolledBack
}

// markRolledBack records that the data have gone back in time, perhaps together with the watermark.
func (x *receiveTracker) markRolledBack() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.rolledBack = true
}

// forget clears the record, when the server has caught up with a primary or becomes the primary.
func (x *receiveTracker) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.run = ""
	x.lost = false
	x.rolledBack = false
}
