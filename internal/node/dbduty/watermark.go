package dbduty

import (
	"encoding/json"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/rules"
)

// watermarkStore keeps the watermark of a database in the state file.
type watermarkStore struct{ *dbBase }

// load returns the watermark of the last run. Stored data of 0.10 may have none: then the data
// count that were found.
func (s watermarkStore) load() (systemID string, w rules.Watermark) {
	systemID, stored := s.State.Database(s.name)
	if stored == nil {
		return systemID, rules.Watermark{SystemID: systemID}
	}
	if err := json.Unmarshal(stored, &w); err != nil {
		s.Log.Warn("database: the state file has a damaged mark, so the data of this host count only when it follows a primary again",
			"alias", s.name, "error", err, "problem", problem.Behind.Code)
		return systemID, rules.Watermark{}
	}
	return systemID, w
}

// store does not wait for the disk.
func (s watermarkStore) store(systemID string, w rules.Watermark) {
	stored, _ := json.Marshal(w) // it has only strings, numbers and addresses
	s.State.NoteDatabase(s.name, systemID, stored)
}
