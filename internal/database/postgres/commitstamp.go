package postgres

import (
	"context"
	"sync/atomic"
)

// newestCommit returns the newest of the last 1000 transactions that has committed. IDs begin at 3.
const newestCommit = `SELECT id::text
 FROM txid_snapshot_xmax(txid_current_snapshot()) next, generate_series(next - 1, greatest(next - 1000, 3), -1) id
 WHERE txid_status(id) = 'committed' LIMIT 1`

// commitStamp shows whether clients commit while the probes of the disk fail. [writeStamp] cannot: it
// also counts the transactions that fail on a full disk. A probe that fails commits nothing.
type commitStamp struct {
	probeFails atomic.Bool
	newest     atomic.Pointer[string]
}

// read returns the stamp, or "" while probes succeed. An error leaves the stamp as it is: a poll must
// not fail for what only reports need.
func (cs *commitStamp) read(ctx context.Context, c *session) string {
	if !cs.probeFails.Load() {
		return ""
	}
	if row, err := c.values(ctx, 1, newestCommit); err == nil {
		cs.newest.Store(&row[0])
	}
	if newest := cs.newest.Load(); newest != nil {
		return *newest
	}
	return ""
}
