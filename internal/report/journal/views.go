package journal

import (
	"time"

	"murakumo/internal/core/sighting"
)

// views reads from the entries of a host when it has watched, and what it saw of each subject.
type views struct{}

func (v *views) read(e Entry) {}

func (v *views) until(now time.Time) (sighting.Track[sighting.Company], []sighting.Sights) {
	return nil, nil
}
