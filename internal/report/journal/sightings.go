package journal

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/sighting"
)

// Sightings returns what a host has seen until now, by the entries of its journal, the oldest first.
func Sightings(host netip.Addr, entries []Entry, now time.Time) sighting.Log {
	r := newReader(host)
	r.read(entries)
	return r.between(time.Time{}, now)
}

const (
	// maxSpans is how many causes that are over a reader keeps. It makes room after as many names.
	maxSpans = 10_000
	// maxRead is after how many entries a [Follower] starts again, and so forgets the subjects that its journal no longer has.
	maxRead = 30_000
	// latelyKept is how many sightings of each track other hosts need to say since when a subject has its state.
	latelyKept = 8
	// stillCounts is for how many times its length a harm counts after its end. Then it is a small part of an outage that goes on elsewhere.
	stillCounts = 20
)

// reader has the folds of one journal. An entry makes a sighting for each of its names, so it forgets what no reply has room for.
type reader struct {
	views   views
	causes  causes
	entries int // how many it has read
	names   int // how many it has read since it made room
}

func newReader(host netip.Addr) *reader {
	return &reader{views: views{host: host}, causes: causes{host: host}}
}

func (r *reader) read(entries []Entry) {
	for _, e := range entries {
		r.views.read(e)
		r.causes.read(e)
		if r.names += 1 + len(e.Names) + len(e.Keys); r.names > maxSpans {
			sighting.Shorten(slices.Collect(maps.Values(r.views.subjects)))
			r.causes.shorten()
			r.names = 0
		}
	}
	r.entries += len(entries)
}

// shorten drops the oldest causes of the subjects that have most. Those of a slot stay.
func (c *causes) shorten() {
	counts, slots := map[availability.Subject]int{}, map[int]slot{}
	for i := range c.all {
		counts[c.all[i].Saw.Subject]++
	}
	for s, i := range c.open {
		slots[i] = s
	}
	most, kept := sighting.Share(slices.Collect(maps.Values(counts)), maxSpans), c.all[:0]
	for i, old := range c.all {
		s, isOpen := slots[i]
		if isOpen {
			c.open[s] = len(kept)
		}
		if isOpen || counts[old.Saw.Subject] <= most {
			kept = append(kept, old)
		}
		counts[old.Saw.Subject]--
	}
	c.all = kept
}

// between returns a copy of the sightings that end after a time, as far as they lie before now.
func (r *reader) between(since, now time.Time) sighting.Log {
	watch, subjects := r.views.between(since, now)
	return sighting.Log{Host: r.views.host, Watch: watch, Subjects: subjects, Causes: r.causes.between(since, now)}
}

// Follower has the [Sightings] of one journal, and reads each entry only once. Many goroutines may use it.
type Follower struct {
	mu     sync.Mutex
	cursor Cursor
	reader *reader
}

// follow reads the new entries. Callers hold mu.
func (f *Follower) follow(j *Journal, host netip.Addr) {
	entries, next, whole := j.After(f.cursor, maxRead)
	if whole {
		f.reader = newReader(host)
	}
	f.reader.read(entries)
	if f.cursor = next; f.reader.entries > maxRead {
		f.cursor = Cursor{}
	}
}

// Read returns a part of what the host of a journal has seen until now.
func (f *Follower) Read(j *Journal, host netip.Addr, x sighting.Extract, now time.Time) sighting.Log {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.follow(j, host)
	return f.reader.between(slices.MinFunc([]time.Time{x.Window, x.Since}, time.Time.Compare), now).Extract(x)
}

// Lately returns the latest sightings of n subjects at most, which are not up or have lately been harmed. It has no causes.
func (f *Follower) Lately(j *Journal, host netip.Addr, now time.Time, n int) sighting.Log {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.follow(j, host)
	mayLast := func(s sighting.Sighting[sighting.Claim]) bool {
		if s.To.After(now) {
			return s.Saw.State != availability.Up
		}
		return s.Saw.State.IsHarm() && now.Sub(s.To)/stillCounts < s.Length()
	}
	harmed := views{watch: f.reader.views.watch.Last(latelyKept), subjects: map[availability.Subject]*sighting.Sights{}}
	for subject, s := range f.reader.views.subjects {
		if views, tests := s.Views.Last(latelyKept), s.Tests.Last(latelyKept); slices.ContainsFunc(views, mayLast) || slices.ContainsFunc(tests, mayLast) {
			harmed.subjects[subject] = &sighting.Sights{Views: views, Tests: tests}
		}
	}
	if len(harmed.subjects) == 0 {
		return sighting.Log{}
	}
	watch, subjects := harmed.between(time.Time{}, now)
	return sighting.Log{Host: host, Watch: watch, Subjects: subjects[:min(len(subjects), n)]}
}
