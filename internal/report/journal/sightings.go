package journal

import (
	"net/netip"
	"sync"
	"time"

	"murakumo/internal/core/sighting"
)

// Sightings returns what a host has seen until now, by the entries of its journal, the oldest first.
// They can be those of an earlier release.
func Sightings(host netip.Addr, entries []Entry, now time.Time) sighting.Log {
	r := newReader(host)
	r.read(entries)
	return r.until(now)
}

// reader has the folds of one journal.
type reader struct {
	views   views
	causes  causes
	entries int // how many it has read
}

func newReader(host netip.Addr) *reader {
	return &reader{views: views{host: host}, causes: causes{host: host}}
}

func (r *reader) read(entries []Entry) {
	for _, e := range entries {
		r.views.read(e)
		r.causes.read(e)
	}
	r.entries += len(entries)
}

func (r *reader) until(now time.Time) sighting.Log {
	watch, subjects := r.views.until(now)
	return sighting.Log{Host: r.views.host, Watch: watch, Subjects: subjects, Causes: r.causes.until(now)}
}

// maxRead is after how many entries a [Follower] starts again, and so forgets what the journal has no room for.
const maxRead = 30_000

// Follower returns the [Sightings] of one journal, and reads each entry only once. Many goroutines may use it.
type Follower struct {
	mu     sync.Mutex
	cursor Cursor
	reader *reader
}

// Read returns what the host of a journal has seen until now.
func (f *Follower) Read(j *Journal, host netip.Addr, now time.Time) sighting.Log {
	f.mu.Lock()
	defer f.mu.Unlock()
	entries, next, whole := j.After(f.cursor, maxRead)
	if whole {
		f.reader = newReader(host)
	}
	f.reader.read(entries)
	if f.cursor = next; f.reader.entries > maxRead {
		f.cursor = Cursor{}
	}
	return f.reader.until(now)
}
