package survey

import (
	"context"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/doctor"
)

// Requests of the doctor.
var (
	// pingRequest tests the way to a host. Its string pads the packet, and must not be empty.
	pingRequest = call.Declare[string, call.Nothing]("ping", call.Direct)
	// clockRequest returns the time of the host.
	clockRequest = call.Declare[call.Nothing, time.Time]("clock", call.Relayable).WithClock(func(now time.Time) time.Time { return now })
	// measureRequest makes a host test its machine, its clouds, and the ways to all other hosts.
	measureRequest = call.Declare[call.Nothing, doctor.Report]("measure", call.Relayable)
	// surveyRequest is measureRequest without the clouds.
	surveyRequest = call.Declare[call.Nothing, doctor.Report]("survey", call.Relayable)
	// duplicateRequest reports that another machine has the address of the sender, too.
	duplicateRequest = call.Declare[duplicateArgs, call.Nothing]("taken", call.Direct)
)

// HandleRequests sets the handlers of the requests that this part serves.
func (c *Local) HandleRequests() {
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
}
