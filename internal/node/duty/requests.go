package duty

import "murakumo/internal/cluster/call"

// This file declares the requests between hosts that are about duties.

var (
	// siteRequest returns what a host knows about promotions in other sites, and nil if it cannot tell.
	siteRequest = call.Declare[call.Nothing, *siteReport]("site", call.Direct)

	// cloudRequest returns what a host knows of the cloud of an alias, and nil if it has none there.
	cloudRequest = call.Declare[CloudArgs, *CloudReport]("cloud", call.Relayable)
)

// HandleRequests sets the handlers of these requests.
func (d *Duties) HandleRequests() {
	siteRequest.Handle(d.Peers, d.handleSite)
	cloudRequest.Handle(d.Peers, d.handleCloud)
}
