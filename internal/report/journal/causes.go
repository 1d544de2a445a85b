package journal

import (
	"net/netip"
	"time"

	"murakumo/internal/core/sighting"
)

// causes reads from the entries of a host what was wrong, and for how long.
type causes struct{ host netip.Addr }

func (c *causes) read(e Entry) {}

func (c *causes) until(now time.Time) []sighting.Sighting[sighting.Cause] { return nil }
