package journal

import "time"

// mannerLasts is the shortest time between two entries that differ only in their manners.
const mannerLasts = 2 * time.Second

// isMannerDue reports whether the latest entry of a trouble is old enough for one with another manner.
// These get rarer as it lasts, so that errors which take turns do not flood the journal.
func isMannerDue(began, latestEntry, now time.Time) bool {
	return now.Sub(latestEntry) >= max(mannerLasts, now.Sub(began)/5)
}
