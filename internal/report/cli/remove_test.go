package cli

import (
	"testing"

	"murakumo/internal/report/journal"
)

// TestRemoval: only the latest run counts.
func TestRemoval(t *testing.T) {
	entries := []journal.Entry{{Event: journal.Started}, {Event: journal.Stopped, Reason: "removed"}, {Event: journal.Started}, {Event: journal.Stopped}}
	for n := range len(entries) + 1 {
		if _, removed := removal(entries[:n]); removed != (n == 2) {
			t.Errorf("after %d entries, removed is %v", n, removed)
		}
	}
}
