package past

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/report/why"
)

// Requests for explanations. Where the arguments are a string, they are the alias.
var (
	// whyRequest returns what only the host knows about an alias, with its journal.
	whyRequest = call.Declare[string, why.Report]("why", call.Relayable).WithClock(clockOfReport)
	// pastRequest returns the journal about an alias, or about all aliases ("").
	pastRequest = call.Declare[string, why.Report]("past", call.Relayable).WithClock(clockOfReport)
	// newsRequest returns the entries of the journal after a cursor.
	newsRequest = call.Declare[newsArgs, newsReply]("news", call.Relayable).WithClock(newsReply.clock)
	// sightingsRequest returns a part of the log of the host, and outagesRequest a part of its stored outages.
	sightingsRequest = call.Declare[sightingsArgs, *sightingsReply]("sightings", call.Relayable).WithClock((*sightingsReply).clock)
	outagesRequest   = call.Declare[outagesArgs, outagesReply]("outages", call.Relayable).WithClock(outagesReply.clock)
	// changedRequest makes a host store the outages that are over.
	changedRequest = call.Declare[call.Nothing, call.Nothing]("changed", call.Direct)
)

func clockOfReport(r why.Report) time.Time { return r.Now }
func (r newsReply) clock() time.Time       { return r.Now }
func (r outagesReply) clock() time.Time    { return r.Now }

func (r *sightingsReply) clock() time.Time {
	if r == nil {
		return time.Time{}
	}
	return r.Now
}

// HandleRequests sets the handlers of the requests that this part serves.
func (c *Past) HandleRequests() {
	whyRequest.Handle(c.Peers, func(_ context.Context, _ netip.Addr, alias string) why.Report {
		return c.report(alias)
	})
	pastRequest.Handle(c.Peers, func(_ context.Context, _ netip.Addr, alias string) why.Report {
		return why.Report{Now: time.Now(), Journal: c.Journal.Past(alias, maxPast)}
	})
	newsRequest.Handle(c.Peers, c.handleNews)
	sightingsRequest.Handle(c.Peers, c.handleSightings)
	outagesRequest.Handle(c.Peers, c.handleOutages)
	changedRequest.Handle(c.Peers, func(context.Context, netip.Addr, call.Nothing) call.Nothing {
		c.Announced.Set()
		return call.Nothing{}
	})
}
