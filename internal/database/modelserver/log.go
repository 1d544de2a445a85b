package modelserver

import "murakumo/internal/database"

// MaxLog is how many entries a log has room for.
const MaxLog = 200

// Entry is one transaction in a log.
type Entry struct {
	Timeline uint16
	// ID identifies the transaction, for tests only: a server compares timelines and offsets.
	// An entry with damaged content has the ID 0.
	ID uint16
	// Writer is the server that wrote the transaction, see [Cluster.WriterOf].
	Writer uint16
}

// Log is the WAL or binary log of a server. An assignment copies it.
type Log struct {
	Len     int
	Entries [MaxLog]Entry
}

// Timeline returns the timeline of the last entry, 0 if the log is empty.
func (l *Log) Timeline() uint16 {
	if l.Len == 0 {
		return 0
	}
	return l.Entries[l.Len-1].Timeline
}

// Add appends a transaction that no host of the cluster wrote.
func (l *Log) Add(timeline, id uint16) { l.append(Entry{Timeline: timeline, ID: id}) }

func (l *Log) append(e Entry) {
	l.Entries[l.Len] = e
	l.Len++
}

// canStream reports whether a server with this log accepts the log of a source. It checks what
// PostgreSQL 15 checks: another history passes if its timelines have the same numbers.
func (l *Log) canStream(source *Log) bool {
	switch {
	case l.Len == 0:
		return true
	case l.Len <= source.Len:
		return source.Entries[l.Len-1].Timeline == l.Timeline()
	}
	return source.Timeline() == l.Timeline()
}

// hasNext reports whether a source has an entry that this log can take next.
func (l *Log) hasNext(source *Log) bool { return l.Len < source.Len && l.canStream(source) }

// History returns the history of the log up to an offset.
func (l *Log) History(offset int) database.History {
	if offset == 0 {
		return database.History{}
	}
	h := database.History{Position: l.position(offset)}
	for i := 1; i < offset; i++ {
		if l.Entries[i].Timeline != l.Entries[i-1].Timeline {
			h.Forks = append(h.Forks, l.position(i))
		}
	}
	return h
}

// position returns the position after so many entries.
func (l *Log) position(offset int) database.Position {
	return database.Position{Timeline: uint64(l.Entries[offset-1].Timeline), Offset: uint64(offset)}
}
