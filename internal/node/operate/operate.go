// Package operate carries out what operators order with mrkmctl, on this node and on others, and answers what they ask.
package operate

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/lib/wake"
	"murakumo/internal/node/cloudduty"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/node/duty"
	"murakumo/internal/node/health"
	"murakumo/internal/node/publish"
	"murakumo/internal/node/sitewatch"
	"murakumo/internal/node/unitduty"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// Options are the parts of a node that commands need.
type Options struct {
	Log     *slog.Logger
	View    func() *catalog.View
	Config  func() *config.Config
	State   *state.File
	Journal *journal.Journal
	Records *publish.Records
	Gossip  *gossip.Gossip
	Peers   *call.Peers
	Health  *health.Checks
	Duties  *duty.Duties
	Leases  *exclusive.Leases
	VIPs    duty.VIPs
	// LocalDatabases are the databases of this host.
	LocalDatabases *dbduty.Databases
	Units          *unitduty.Host
	Clouds         *cloudduty.Clouds
	Sites          *sitewatch.Watcher
	// Excluded is set when this node leaves the cluster or returns.
	Excluded wake.Signal
	// Changed is set when there is another configuration, or a measurement finds a broken hook.
	Changed wake.Signal
	// Missed is set when another host has not sent its facts in time.
	Missed wake.Signal
	// Announced is set when a host has something new in its journal.
	Announced wake.Signal
	// Look is set when the state of a service, a listener or the resolver of this host may have changed.
	Look    wake.Signal
	Version func() string
	// Parts returns the problems of all parts of this node.
	Parts func() []problem.Problem
	// GoneStatics returns the checked static names that have lost their last address.
	GoneStatics func() []problem.Problem
	// ProvenChecks returns the aliases whose client checks are known to be right.
	ProvenChecks func() []string
	// ServedInSilence returns the aliases whose client checks pass although their active hosts are silent.
	ServedInSilence func() []string
	// Listeners returns those of the load balancer; nil: there is none.
	Listeners func() []doctor.Listener
	// HasDNSPort reports whether the DNS server listens. It is set together with Listeners.
	HasDNSPort func() bool
	// TestDNS finds out whether the DNS servers for other names respond.
	TestDNS func(context.Context)
	// Simulated: the network and the programs are not real.
	Simulated bool
}

// Commands carries out the commands of operators.
type Commands struct {
	Options
	// Reloads counts those under way. systemctl reload does not wait for them.
	Reloads atomic.Int32
	// Alarms is set before the node runs.
	Alarms *Alarms

	nonces     nonces
	others     factsCache
	late       lateFacts
	journals   journals
	sightings  journal.Follower
	noted      noted
	writes     machine.Writes
	names      namesakes
	detached   detachedOrders
	fenceTests fenceTests
	// duplicates has the latest report of each node whose address another machine has, too.
	duplicates sync.Map

	// raised has all problems of this host. The other sets keep what a look has found until the next one.
	raised, full, files, voters, measured, dryRuns problem.Set
	recurrences                                    problem.Recurrences
	measuredAt, dryRunAt                           atomic.Pointer[time.Time]
	defaultRoutes                                  machine.DefaultRoutes
	// lasting has what was not up at the latest look of WatchStates.
	lasting atomic.Pointer[[]availability.Period]
	overdue atomic.Int32 // how many hosts send no heartbeats
	// statics has the static names of that look, and firstLook is when WatchStates began.
	statics   atomic.Pointer[[]string]
	firstLook atomic.Pointer[time.Time]
}

// callTimeout is how long this node waits for the reports of others.
const callTimeout = 2 * time.Second

// commanded records a command for an alias or for the node. Call it when the command can no longer be refused.
func (c *Commands) commanded(ctx context.Context, alias, format string, args ...any) {
	c.Journal.Add(control.Commanded(ctx, alias, format, args...))
}

// failed records a command that ended with an error, and returns that error. what is a verb and its object.
// The command may have had a part of its effect, so it belongs to the story.
func (c *Commands) failed(ctx context.Context, alias, what string, err error) error {
	if err != nil {
		e := control.Commanded(ctx, alias, "tried to %s", what)
		e.Error = err.Error()
		c.Journal.Add(e)
	}
	return err
}

// bare returns a name without the domain, as in the table.
func (c *Commands) bare(name string) string {
	return catalog.WithoutDomain(name, c.Config().Domain)
}

func (c *Commands) label(owner catalog.Owner) string {
	return cmp.Or(roster.HostOf(c.View(), owner, nil).Name, c.State.Name(owner), owner.String())
}

// service returns an alias as the table shows it.
func (c *Commands) service(name string) roster.Service { return roster.ServiceOf(c.View(), name, nil) }

// inAllSites is service with the hosts that are active for other sites.
func (c *Commands) inAllSites(name string) roster.Service {
	return roster.InAllSites(c.View(), name, nil)
}

// serviceAt returns a service with the rivals of a host, or of this one if the address is invalid.
func (c *Commands) serviceAt(name string, host catalog.Owner) roster.Service {
	return c.inAllSites(name).RivalsOf(cmp.Or(host, c.View().Self()))
}

// isActive reports whether a host is alive and active.
func isActive(c roster.Candidate) bool { return c.IsAlive() && c.Role == roster.Active }

// hostsOf returns the hosts of candidates.
func hostsOf(all []roster.Candidate) (hosts []roster.Host) {
	for _, c := range all {
		hosts = append(hosts, c.Host)
	}
	return hosts
}
