package operate

import (
	"context"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/node/clientcheck"
)

// isTooOld reports whether a host runs a release before 0.11. known is false without a reply.
//
// The version of such a host does not tell: up to 0.11, it is a commit, or whatever the builder chose. But 0.11 is the
// first release that knows UnconfirmedRequest, and it never replies to that with null. The request takes no relay,
// because one that does not know it replies with null, too.
func (c *Commands) isTooOld(ctx context.Context, host catalog.Owner, version string) (isTooOld, known bool) {
	if version == c.Version() {
		return false, true
	}
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	reply, err := clientcheck.UnconfirmedRequest.Ask(ctx, c.Peers, host, call.Nothing{})
	return reply == nil, err == nil
}
