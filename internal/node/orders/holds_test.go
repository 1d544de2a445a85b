package orders

import (
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/cluster/call"
)

// Requests of other nodes travel encrypted, but an attacker could record and repeat them.
func TestNonceCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Nonces
		first, late := n.issue(), n.issue()
		if !n.Use(first) || n.Use(first) || n.Use("") {
			t.Error("a nonce counts twice, or one that was never issued")
		}
		time.Sleep(call.Timeout)
		if n.Use(late) {
			t.Error("a nonce counts for ever")
		}
	})
}
