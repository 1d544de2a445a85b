package redis

import (
	"fmt"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/needs"
)

// Somebody changes the address that a running replica announces.
func TestWrongAnnouncedAddress(t *testing.T) {
	both(t, func(t *testing.T) {
		all := newRedis(t, 2, "replica-announce-ip 127.0.9.77")
		primary, replica := all[0], all[1]
		primary.choose()
		replica.follow(primary)
		if found := append(primary.Problems(false), replica.Problems(false)...); len(found) > 0 {
			t.Errorf("the daemon overrides the file: %v", found)
		}
		for value, want := range map[string]string{
			"127.0.9.77": "127.0.9.77", "secret.example": "no IP address",
			"": "", replica.host: "",
		} {
			replica.want("OK", "CONFIG", "SET", "replica-announce-ip", value)
			ok(t, needs.Poll(func() error {
				if s := replica.poll(); !s.Streaming || s.Unready.Any() {
					return fmt.Errorf("%+v", s)
				}
				return nil
			}))
			switch found := replica.Problems(false); {
			case want == "" && len(found) == 0:
			case want == "", len(found) != 1, found[0].Severity != problem.Warning, found[0].Arguments["value"] != want:
				t.Errorf("%q: got %v, want %q", value, found, want)
			}
		}
	})
}
