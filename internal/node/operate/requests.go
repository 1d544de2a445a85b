package operate

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/cluster/arbiter"
	"murakumo/internal/cluster/call"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// This file declares the requests that commands send to other hosts. Package dbduty has more.

// Requests for explanations. Where the arguments are a string, they are the alias.
var (
	// whyRequest returns what only the host knows about an alias, with its journal.
	whyRequest = call.Declare[string, why.Report]("why", call.Relayable)
	// pastRequest returns the journal about an alias, or about all aliases ("").
	pastRequest = call.Declare[string, why.Report]("past", call.Relayable)
	// newsRequest returns the entries of the journal after a cursor.
	newsRequest = call.Declare[newsArgs, newsReply]("news", call.Relayable)
	// sightingsRequest returns a part of the log of the host, and outagesRequest a part of its stored outages.
	sightingsRequest = call.Declare[sightingsArgs, *sightingsReply]("sightings", call.Relayable)
	outagesRequest   = call.Declare[outagesArgs, outagesReply]("outages", call.Relayable)
	// changedRequest makes a host store the outages that are over.
	changedRequest = call.Declare[call.Nothing, call.Nothing]("changed", call.Direct)
)

// Requests of the doctor.
var (
	// pingRequest tests the way to a host. Its string pads the packet, and must not be empty.
	pingRequest = call.Declare[string, call.Nothing]("ping", call.Direct)
	// clockRequest returns the time of the host.
	clockRequest = call.Declare[call.Nothing, time.Time]("clock", call.Relayable)
	// measureRequest makes a host test its machine, its clouds, and the ways to all other hosts.
	measureRequest = call.Declare[call.Nothing, doctor.Report]("measure", call.Relayable)
	// surveyRequest is measureRequest without the clouds.
	surveyRequest = call.Declare[call.Nothing, doctor.Report]("survey", call.Relayable)
	// duplicateRequest reports that another machine has the address of the sender, too.
	duplicateRequest = call.Declare[duplicateArgs, call.Nothing]("taken", call.Direct)
)

// Requests for orders. Where the arguments are a string, they are the alias.
var (
	// nonceRequest returns a nonce for one holdRequest or waiveRequest.
	nonceRequest = call.Declare[call.Nothing, string]("nonce", call.Direct)
	// holdRequest begins or ends a hold on a host. It returns "", or why the host refuses.
	holdRequest = call.DeclareGuarded[holdArgs, string]("hold", func(a holdArgs) string { return a.Alias })
	// waiveRequest lets a replica count as ready although it would fail clients, or ends that.
	waiveRequest = call.DeclareGuarded[waiveArgs, call.Nothing]("waive", func(a waiveArgs) string { return a.Alias })
	// workRequest returns what a host does to its database server.
	workRequest = call.Declare[string, *work]("pause", call.Direct)
	// dataRequest returns what a host has of a database.
	dataRequest = call.Declare[dataArgs, *hostData]("data", call.Direct)
	// yieldRequest makes a paused host stop its primary or halt its replica. It returns whether the host obeys.
	yieldRequest = call.DeclareGuarded[yieldArgs, bool]("yield", func(a yieldArgs) string { return a.Alias })
	// leasesRequest returns the leases as a host remembers them.
	leasesRequest = call.Declare[call.Nothing, map[string]arbiter.Lease]("leases", call.Direct)
	// lossRequest returns why the database server of a host would not start again after a planned
	// stop. It returns "" if the server would start, or if that is not known.
	lossRequest = call.Declare[string, string]("stop", call.Direct)
)

// HandleRequests sets the handlers of these requests.
func (c *Commands) HandleRequests() {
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

	pingRequest.Handle(c.Peers, func(context.Context, netip.Addr, string) call.Nothing {
		return call.Nothing{}
	})
	clockRequest.Handle(c.Peers, func(context.Context, netip.Addr, call.Nothing) time.Time {
		return time.Now()
	})
	measureRequest.Handle(c.Peers, func(ctx context.Context, _ netip.Addr, _ call.Nothing) doctor.Report {
		return *c.measure(ctx, justNow(), c.Clouds.TestClouds, c.dryRun)
	})
	surveyRequest.Handle(c.Peers, func(ctx context.Context, _ netip.Addr, _ call.Nothing) doctor.Report {
		return *c.measure(ctx, justNow())
	})
	duplicateRequest.Handle(c.Peers, c.handleDuplicate)
	dbduty.FactsRequest.Handle(c.Peers, func(context.Context, netip.Addr, call.Nothing) doctor.Facts {
		return c.facts()
	})

	nonceRequest.Handle(c.Peers, func(context.Context, netip.Addr, call.Nothing) string {
		return c.nonces.issue()
	})
	holdRequest.Handle(c.Peers, c.handleHold)
	waiveRequest.Handle(c.Peers, c.handleWaive)
	dataRequest.Handle(c.Peers, c.handleData)
	yieldRequest.Handle(c.Peers, c.handleYield)
	leasesRequest.Handle(c.Peers, func(ctx context.Context, _ netip.Addr, _ call.Nothing) map[string]arbiter.Lease {
		return c.Leases.Known(ctx)
	})
	workRequest.Handle(c.Peers, c.handleWork)
	lossRequest.Handle(c.Peers, func(ctx context.Context, _ netip.Addr, alias string) string {
		return c.ownLoss(ctx, alias)
	})
}
