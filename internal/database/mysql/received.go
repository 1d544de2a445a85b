package mysql

import "sync"

// received is up to where a replica had received the log of its source. CHANGE MASTER and RESET SLAVE delete what was not applied, and a replica has
// perhaps confirmed it.
type received struct {
	mu          sync.Mutex // guards what follows
	run, source string     // of which server, and with which account
	at          place
	applied     bool // all of it
	lost        bool
	older       bool // see errOlder
}

// compare notes how far a replica is, and reports whether it has lost something. While it follows by GTID, it has confirmed nothing.
func (x *received) compare(run string, r replication) (lost bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r == nil || r.byGTID() {
		return x.lost || x.older
	}
	at := r.received()
	if !x.lost && (x.run != run || x.source != r["Source_User"]) { // after a crash, it receives some of it again
		x.run, x.source, x.at = run, r["Source_User"], at
	}
	if x.lost = at.compare(x.at) < 0 && !x.applied; !x.lost {
		x.at, x.applied = at, r.applied() == at
	}
	return x.lost || x.older
}

// noteOlder notes that the data have gone back, perhaps together with the mark.
func (x *received) noteOlder() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.older = true
}

// forget deletes what was noted, when the server has everything that a primary had, or becomes one.
func (x *received) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.run, x.lost, x.older = "", false, false
}
