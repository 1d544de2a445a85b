package operate

import (
	"context"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/node/clientcheck"
)

// isTooOld reports whether a host runs a release before 0.11. known is false if no reply comes before ctx is done.
//
// The version of such a host does not tell: up to 0.11, it is a commit, or whatever the builder chose. But 0.11 is the
// first release that knows UnconfirmedRequest, and it never replies to that with null. The request takes no relay,
// because one that does not know it replies with null, too.
func (c *Commands) isTooOld(ctx context.Context, host catalog.Owner, version string) (isTooOld, known bool) {
	if version == c.Version() {
		return false, true
	}
	reply, err := clientcheck.UnconfirmedRequest.Ask(ctx, c.Peers, host, call.Nothing{})
	return err == nil && reply == nil, err == nil
}

// logTooOld names a host that has just turned out to be too old.
func (c *Commands) logTooOld(host catalog.Owner, before, now hostFacts) {
	if now.isTooOld && !before.isTooOld {
		c.Log.Warn("a host runs a release before 0.11, which does not work together with this one", "peer", host, "version", now.facts.Version,
			"problem", problem.EarlierRelease.Code)
	}
}
