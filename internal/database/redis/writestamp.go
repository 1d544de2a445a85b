package redis

import (
	"strconv"
	"sync"
)

// changesOfStoredOffset is how many keys the daemon changes when it stores the offset.
const changesOfStoredOffset = 2

// writeStamp tells the writes of clients from those of the daemon. The offset cannot: an idle
// primary pings its replicas, and the daemon stores the offset when that has added up.
type writeStamp struct {
	mu                    sync.Mutex // guards the fields below
	changes, storedOffset uint64     // of the previous poll
	stamp                 uint64
}

// after returns the stamp after a poll.
func (w *writeStamp) after(state serverState) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	expected := w.changes
	if state.persistence.changes < expected { // a save has reset the count
		expected = 0
	}
	if state.storedOffset != w.storedOffset {
		expected += changesOfStoredOffset
	}
	if state.persistence.changes > expected {
		w.stamp++
	}
	w.changes = state.persistence.changes
	w.storedOffset = state.storedOffset
	return strconv.FormatUint(w.stamp, 10)
}
