package journal

import (
	"net/netip"
	"time"

	"murakumo/internal/core/sighting"
)

// Sightings returns what a host has seen until now, by the entries of its journal, the oldest first.
// They can be those of an earlier release.
func Sightings(host netip.Addr, entries []Entry, now time.Time) sighting.Log {
	v := views{host: host}
	c := causes{host: host}
	for _, e := range entries {
		v.read(e)
		c.read(e)
	}
	watch, subjects := v.until(now)
	return sighting.Log{Host: host, Watch: watch, Subjects: subjects, Causes: c.until(now)}
}
