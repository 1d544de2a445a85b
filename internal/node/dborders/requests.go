package dborders

import "murakumo/internal/cluster/call"

// Requests of mrkmctl adopt --replace.
var (
	// dataRequest returns what a host has of a database.
	dataRequest = call.Declare[dataArgs, *hostData]("data", call.Direct)
	// yieldRequest makes a paused host stop its primary or halt its replica. It returns whether the host obeys.
	yieldRequest = call.DeclareGuarded[yieldArgs, bool]("yield", func(a yieldArgs) string { return a.Alias })
)

// HandleRequests sets the handlers of the requests that this part serves.
func (c *Replacements) HandleRequests() {
	dataRequest.Handle(c.Peers, c.handleData)
	yieldRequest.Handle(c.Peers, c.handleYield)
}
