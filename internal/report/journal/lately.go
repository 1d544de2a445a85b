package journal

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
)

// This file keeps the few sightings that other hosts need to say since when a subject has its state.

const (
	// latelyKept is how many sightings of each track that are.
	latelyKept = 8
	// stillCounts is for how many times its length a harm counts after its end. Then it is a small part of an outage that goes on elsewhere.
	stillCounts = 20
)

// Lately follows a journal. The zero value has read nothing, and many goroutines may use it.
type Lately struct {
	mu     sync.Mutex
	cursor Cursor
	views  views
}

// Log returns the latest sightings of n subjects at most, which are not up or have lately been harmed. It has no causes.
func (l *Lately) Log(j *Journal, host netip.Addr, now time.Time, n int) sighting.Log {
	l.mu.Lock()
	defer l.mu.Unlock()
	entries, next, whole := j.After(l.cursor, maxBytes)
	if l.cursor = next; whole {
		l.views = views{host: host}
	}
	for _, e := range entries {
		l.views.read(e)
	}
	mayLast := func(s sighting.Sighting[sighting.Claim]) bool {
		if s.To.After(now) {
			return s.Saw.State != availability.Up
		}
		return s.Saw.State.IsHarm() && now.Sub(s.To)/stillCounts < s.Length()
	}
	l.views.watch = lastOf(l.views.watch)
	harmed := views{watch: l.views.watch, subjects: map[availability.Subject]*sighting.Sights{}}
	for subject, s := range l.views.subjects {
		s.Views, s.Tests = lastOf(s.Views), lastOf(s.Tests)
		if slices.ContainsFunc(s.Views, mayLast) || slices.ContainsFunc(s.Tests, mayLast) {
			harmed.subjects[subject] = s
		}
	}
	if len(harmed.subjects) == 0 {
		return sighting.Log{}
	}
	watch, subjects := harmed.until(now)
	return sighting.Log{Host: host, Watch: watch, Subjects: subjects[:min(len(subjects), n)]}
}

func lastOf[T comparable](t sighting.Track[T]) sighting.Track[T] {
	return t[max(0, len(t)-latelyKept):]
}
