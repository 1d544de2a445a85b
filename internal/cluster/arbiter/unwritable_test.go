package arbiter

import (
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// TestWorksNeedsDisks: each letter is a voter that writes (w), only reads (r), or is dead (d).
func TestWorksNeedsDisks(t *testing.T) {
	for voters, want := range map[string]bool{"www": true, "rww": true, "dww": true, "rrw": false, "rdw": false, "rrwww": true, "rddww": false} {
		synctest.Test(t, func(t *testing.T) {
			o := Options{Self: netip.MustParseAddr("10.0.1.1"), Log: slog.New(slog.DiscardHandler)}
			for i := range voters {
				o.Voters = append(o.Voters, netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}))
			}
			var a *Arbiter
			o.Send = func(to netip.Addr, b []byte) {
				m, _ := unpack(b)
				if kind := voters[to.As4()[3]]; kind != 'd' {
					a.Receive(to, pack(message{Response: &response{Number: m.Request.Number, Unwritable: kind == 'r'}}))
				}
			}
			a = New(o)
			if _, _, err := a.Read(t.Context(), "web"); err != nil {
				t.Fatalf("%s: the holder cannot read its lease: %v", voters, err)
			}
			time.Sleep(time.Second)
			if got := a.Works(); got != want {
				t.Errorf("%s: works is %v", voters, got)
			}
		})
	}
}
