package program

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// A server that frees memory can delete any data, also their timeline. The primary stores it again a second later, but a save of that second lacks
// it, and after a power failure the data would count as those of another database. So this file keeps the latest timelines with what identifies the
// history of their data: both are new after a promotion, and replicas get both.

// maxRecalled is how many timelines are kept: a save is from one of the last promotions.
const maxRecalled = 16

func (s *Server) recallFile() string {
	return filepath.Join(s.StateDir, "database-"+s.Alias+".timelines")
}

// recall keeps the timeline of an answer, or finds that of data that lack it. The caller holds mu.
func (s *Server) recall(a *Answer) {
	if a.Data == "" {
		return
	}
	if s.recalled == nil {
		text, _ := os.ReadFile(s.recallFile()) // without it, an operator decides
		s.recalled = strings.Split(strings.TrimSpace(string(text)), "\n")
	}
	i := slices.IndexFunc(s.recalled, func(line string) bool { return strings.HasPrefix(line, a.Data+" ") })
	switch line := a.Data + " " + a.Timeline.String(); {
	case a.Bare == NoTimeline && i >= 0 && !a.Primary:
		if t, err := ParseTimeline(strings.TrimPrefix(s.recalled[i], a.Data+" ")); err == nil {
			a.Timeline, a.Bare = t, ""
		}
	case a.Bare == "" && (i < 0 || s.recalled[i] != line):
		if i >= 0 {
			s.recalled = slices.Delete(s.recalled, i, i+1)
		}
		s.recalled, s.unstored = append([]string{line}, s.recalled[:min(len(s.recalled), maxRecalled-1)]...), true
	}
}

// storeRecalled writes the file, if there is a new timeline.
func (s *Server) storeRecalled() {
	s.mu.Lock()
	recalled, unstored := slices.Clone(s.recalled), s.unstored
	s.unstored = false
	s.mu.Unlock()
	if !unstored {
		return
	}
	err := os.WriteFile(s.recallFile(), []byte(strings.Join(recalled, "\n")+"\n"), 0o600)
	s.noteTimeline("write the file with the timelines", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unstored = s.unstored || err != nil // the next look tries again
}

// noteTimeline notes whether a task that keeps the timeline fails. The log has each fault once.
func (s *Server) noteTimeline(task string, err error) {
	p := database.Undone.With(database.Chore{Alias: s.Alias, Task: task, Error: err})
	if err != nil && !slices.ContainsFunc(s.raised.Problems(), func(known problem.Problem) bool { return known.Key() == p.Key() }) {
		s.Log.Warn("database: cannot keep the timeline of the data", "alias", s.Alias, "error", err, "problem", database.Undone.Code)
	}
	s.raised.Report(err != nil, p)
}

// Problems returns the chores that fail.
func (s *Server) Problems(bool) []problem.Problem { return s.raised.Problems() }
