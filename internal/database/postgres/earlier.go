package postgres

import (
	"fmt"

	"murakumo/internal/database"
)

// predatesCopy reports whether data are older than the last copy that an earlier release has noted, because that copy went to another disk.
func (s *Server) predatesCopy(st database.Status) bool {
	var system, place string
	var copied database.Position
	_, err := fmt.Sscan(s.files.Copied(), &system, &copied.Timeline, &place)
	if err == nil {
		copied.Offset, err = parseLSN(place)
	}
	return err == nil && system == st.SystemID && !st.Restored && st.Compare(copied) < 0
}
