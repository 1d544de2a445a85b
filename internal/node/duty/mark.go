package duty

import (
	"encoding/json"
	"reflect"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/rules"
)

// This file stores the mark of a database in the state file.

// markEvery is the least time between two marks that differ only in how far transactions are confirmed.
const markEvery = time.Second

// storedMark returns the mark of the last run. An earlier release had none, and counted the data that it found.
func (r *Database) storedMark() (system string, m rules.Watermark) {
	system, stored := r.State.Database(r.name)
	if stored == nil {
		return system, rules.Watermark{SystemID: system}
	}
	if err := json.Unmarshal(stored, &m); err != nil {
		r.Log.Warn("database: the state file has a damaged mark, so the data of this host count only when it follows a primary again", "alias", r.name, "error", err, "problem", problem.Behind.Code)
		return system, rules.Watermark{}
	}
	return system, m
}

// storeMark stores a mark that has changed. It does not wait for the disk.
func (r *Database) storeMark(s rules.State) {
	before := r.marked
	if time.Since(r.markedAt) < markEvery {
		before.Confirmed = s.Data.Watermark.Confirmed
	}
	if s.Data.SystemID == r.system && reflect.DeepEqual(before, s.Data.Watermark) {
		return
	}
	r.system, r.marked, r.markedAt = s.Data.SystemID, s.Data.Watermark, time.Now()
	stored, _ := json.Marshal(s.Data.Watermark) // it has only strings, numbers and addresses
	r.State.NoteDatabase(r.name, s.Data.SystemID, stored)
}
