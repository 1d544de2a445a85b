package survey

import (
	"fmt"
	"slices"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
)

// isTooOld reports whether the host that has sent these facts runs a release before [problem.OldestPeer].
func (c *Survey) isTooOld(a hostFacts) bool {
	return !a.Received.IsZero() && a.Value.Version != c.Local.Version() && isBefore(a.Value.Version, problem.OldestPeer)
}

// isBefore reports whether a version belongs to a release before the given one.
func isBefore(version, release string) bool {
	return slices.Compare(releaseOf(version), releaseOf(release)) < 0
}

// releaseOf returns the major and the minor number of a version, such as v1.2.3 or 1.2-rc1. It
// returns nil for a version without them, such as a commit, which sorts first.
func releaseOf(version string) []int {
	var major, minor int
	for _, form := range []string{"%d.%d", "v%d.%d"} {
		if _, err := fmt.Sscanf(version, form, &major, &minor); err == nil {
			return []int{major, minor}
		}
	}
	return nil
}

// logTooOld names a host that has just turned out to be too old.
func (c *Survey) logTooOld(host catalog.Owner, before, now hostFacts) {
	if c.isTooOld(now) && !c.isTooOld(before) {
		c.Log.Warn("a host runs a release before "+problem.OldestPeer+", which does not work together with this one", "peer", host, "version", now.Value.Version,
			"problem", problem.EarlierRelease.Code)
	}
}
