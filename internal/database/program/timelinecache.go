package program

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxCachedTimelines is the size of the cache. A snapshot is from one of the last promotions.
const maxCachedTimelines = 16

// timelineCache finds the timeline of data that have lost it. It outlives the daemon in a file.
//
// A server that frees memory can evict any data, including their timeline. The primary stores the
// timeline again a second later, but a snapshot from that second lacks it. After a power failure,
// the data would count as the data of another database. So the cache maps [Facts.HistoryID] to the
// timeline: both are new after a promotion, and replicas receive both.
type timelineCache struct {
	// lines are "HISTORY-ID TIMELINE", the newest first, and at most one for each history ID. They
	// are nil until the file has been read.
	lines []string
	dirty bool // lines are newer than the file
}

// exchange adds the timeline of an answer to the cache, or fills in the timeline of a replica that
// lacks it.
func (c *timelineCache) exchange(a *Answer, file string) {
	if a.HistoryID == "" {
		return
	}
	if c.lines == nil {
		text, _ := os.ReadFile(file) // without the file, an operator decides
		c.lines = strings.Split(strings.TrimSpace(string(text)), "\n")
	}
	switch {
	case a.Missing == NoTimeline && !a.Primary:
		if t, ok := c.get(a.HistoryID); ok {
			a.setTimeline(t)
		}
	case a.hasTimeline():
		c.put(a.HistoryID, a.Timeline)
	}
}

// index returns the index of the line for a history ID, or -1.
func (c *timelineCache) index(historyID string) int {
	return slices.IndexFunc(c.lines, func(line string) bool { return strings.HasPrefix(line, historyID+" ") })
}

func (c *timelineCache) get(historyID string) (t Timeline, ok bool) {
	i := c.index(historyID)
	if i < 0 {
		return Timeline{}, false
	}
	t, err := ParseTimeline(strings.TrimPrefix(c.lines[i], historyID+" "))
	return t, err == nil
}

func (c *timelineCache) put(historyID string, t Timeline) {
	line := historyID + " " + t.String()
	if i := c.index(historyID); i >= 0 {
		if c.lines[i] == line {
			return
		}
		c.lines = slices.Delete(c.lines, i, i+1)
	}
	older := c.lines[:min(len(c.lines), maxCachedTimelines-1)]
	c.lines = append([]string{line}, older...)
	c.dirty = true
}

func (s *Server) timelineFile() string {
	return filepath.Join(s.StateDir, "database-"+s.Alias+".timelines")
}

// saveTimelineCache writes the cache to its file if it has changed.
func (s *Server) saveTimelineCache() {
	s.mu.Lock()
	lines := slices.Clone(s.timelines.lines)
	dirty := s.timelines.dirty
	s.timelines.dirty = false
	s.mu.Unlock()
	if !dirty {
		return
	}
	err := os.WriteFile(s.timelineFile(), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
	s.reportTask("write the file with the timelines", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.timelines.dirty = s.timelines.dirty || err != nil // the next Reconcile retries
}
