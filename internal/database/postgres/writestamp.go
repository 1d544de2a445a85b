package postgres

import (
	"strconv"
	"sync"
)

// endedTransactions counts the transactions that have written and ended, since the data were made.
const endedTransactions = `(SELECT txid_snapshot_xmax(s) - (SELECT count(*) FROM txid_snapshot_xip(s))
 FROM txid_current_snapshot() s)::text`

// writeStamp tells the writes of clients from the probes of the disk, each of which is a transaction,
// too. The offset cannot: probes and checkpoints make the WAL of an idle server grow.
type writeStamp struct {
	mu           sync.Mutex // guards the fields below
	begun, ended uint64     // probes
	last         string
}

// countProbe runs the transaction of a probe.
func (w *writeStamp) countProbe(probe func()) {
	w.mu.Lock()
	w.begun++
	w.mu.Unlock()
	probe()
	w.mu.Lock()
	w.ended++
	w.mu.Unlock()
}

// endedProbes returns the argument for after. It is called before the query.
func (w *writeStamp) endedProbes() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ended
}

// after returns the stamp for a result of endedTransactions. If a probe has overlapped the query,
// nobody knows whether the result includes it, so the stamp stays.
func (w *writeStamp) after(transactions string, probesBefore uint64) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n, err := strconv.ParseUint(transactions, 10, 64); err == nil && w.begun == probesBefore {
		w.last = strconv.FormatUint(n-probesBefore, 10)
	}
	return w.last
}
