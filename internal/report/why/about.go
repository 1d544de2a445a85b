package why

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/journal"
)

// About is what one node does for the alias, and why it is not active, as the API has it.
type About struct {
	Address netip.Addr `json:"address"`
	Name    string     `json:"name,omitempty"`
	// Status is alive, dead, left or removed, since Since.
	Status   string    `json:"status"`
	Since    time.Time `json:"since,omitzero"`
	Priority string    `json:"priority"` // master, secondary or backup
	// State is a [roster.Role]. It is the last one of a node that is not alive.
	State string `json:"state"`
	// Healthy reports that the service is known to work there.
	Healthy bool `json:"healthy"`
	// Refused reports that the arbiter does not let the node become active, Unready that an attempt
	// to take over would probably fail there.
	Refused bool `json:"refused,omitempty"`
	Unready bool `json:"unready,omitempty"`
	// Silent is why a node that is alive did not report itself.
	Silent string `json:"silent,omitempty"`
	// Uses is the address of another node if this one has that as its host.
	Uses netip.Addr `json:"uses,omitzero"`
	// Via is the node that passed the request on.
	Via  string `json:"via,omitempty"`
	Text string `json:"text"`
}

func (a About) label() string { return cmp.Or(a.Name, a.Address.String()) }

// heard is what is known of a host that is deaf.
const heard = "it is heard, but packets to it do not arrive"

// unanswered is what is known of a host whose large packets get lost, or that is very busy.
const unanswered = "it is heard, but has not sent its report"

func (p *present) about(c roster.Candidate) About {
	n := p.report(c)
	a := About{
		Address: c.Address, Name: c.Name, Status: c.Status.String(), Since: c.Since, Priority: strings.ToLower(c.Priority.String()), State: c.Role.String(),
		Healthy: p.works(c), Refused: c.Refused || n.Awaits != nil, Unready: c.Unready, Silent: n.Missing.String(), Via: n.Via, Text: p.doing(c),
	}
	if c.Contact == roster.Deaf {
		a.Status, a.Since = catalog.Alive.String(), time.Time{}
	}
	if f, found := p.Assessment.Hindrance(p.Alias, c.Address); found && f.Code == problem.CopiedFile.Code {
		a.Uses, _ = netip.ParseAddr(f.Arguments["used"])
	}
	if n.Missing == NotAsked {
		a.Text += "; its journal is missing here: " + n.Missing.String()
	}
	if n.Via != "" {
		a.Text += "; its answer came only through " + n.Via
	}
	a.Text = terminal.Printable(a.Text)
	return a
}

// works reports whether the service is known to work on a host. The table calls a host unhealthy
// that may not become active.
func (p *present) works(c roster.Candidate) bool {
	if n := p.report(c); n.Missing == 0 && c.Form == roster.Single {
		return n.Works
	}
	return c.Healthy
}

// isSilent reports whether nobody knows what a host does now.
func (p *present) isSilent(c roster.Candidate) bool {
	return c.IsSilent() || c.Status == catalog.Unknown || c.IsAlive() && p.report(c).Missing == NoResponse
}

// doing returns what a host does for the alias, and what it has of a replicated database.
func (p *present) doing(c roster.Candidate) string {
	n := p.report(c)
	switch d := n.Database; {
	case !c.IsAlive() || p.isSilent(c):
		return p.absent(c)
	case d == nil || d.Role == dbreport.RoleTakingOver:
		return p.role(c)
	case d.Role == dbreport.RoleUnusable:
		return d.String()
	case d.isIncomplete() && n.Hold != cause.DrainOrder:
		return with(d.String(), d.Why)
	case d.Why == n.CheckError:
		return p.role(c) + "; " + d.String()
	default:
		return p.role(c) + "; " + with(d.String(), d.Why)
	}
}

// absent returns what is known of a host that does not respond.
func (p *present) absent(c roster.Candidate) string {
	at := ""
	if !c.Since.IsZero() {
		at = " at " + p.clock(c.Since)
	}
	f, _ := p.Assessment.Hindrance(p.Alias, c.Address)
	responded := p.Assessment.Member(c.Address).LastResponse()
	switch {
	case f.Kind == problem.KindOutside && f.Host == c.Label():
		return with("is not in the cluster", f.Reason)
	case c.Status == catalog.Left:
		return "its daemon was stopped" + at
	case c.Status == catalog.Removed:
		return "an operator removed it from the cluster" + at
	case c.Contact == roster.Deaf && c.Role == roster.Active:
		return "active, as far as this host knows: " + heard
	case c.Contact == roster.Deaf:
		return heard
	case p.report(c).IsHeard && c.Role == roster.Active:
		return "active: " + unanswered
	case p.report(c).IsHeard:
		return unanswered
	case c.Status == catalog.Dead && !responded.IsZero():
		return "has not responded since " + p.clock(responded)
	case c.Status == catalog.Dead && at != "":
		return "does not respond, and was declared dead" + at
	case c.Role == roster.Active || c.Role == roster.Replaced:
		return "was active, and does not respond"
	}
	return "does not respond"
}

// role returns what a host that responds does for the alias.
func (p *present) role(c roster.Candidate) string {
	n := p.report(c)
	switch {
	case c.Role == roster.Active && c.Form == roster.Each && c.CNAME != "":
		return "publishes the cname " + c.CNAME
	case c.Role == roster.Active && c.Form == roster.Each:
		return p.share(c)
	case c.Role == roster.Active && n.Unreachable != "":
		return "active, but a virtual IP is cut off: " + n.Unreachable
	case c.Role == roster.Active && !p.works(c):
		return "active, but " + p.health(c)
	case c.Role == roster.Active:
		return "active"
	case c.Role == roster.Replaced:
		return "was active; another host took over"
	case p.attempt(c) != "" || c.Role == roster.Starting:
		return with("takes over now", p.attempt(c))
	case p.releasing(c) != "" && !p.works(c):
		return p.releasing(c) + "; " + p.health(c)
	case p.releasing(c) != "":
		return p.releasing(c)
	case !p.works(c) && n.Hold == cause.DrainOrder:
		return n.Obstacle + "; " + p.health(c)
	case !p.works(c):
		return p.health(c)
	}
	return p.readiness(c)
}

// share returns what a host does for an alias that each healthy host serves.
func (p *present) share(c roster.Candidate) string {
	health := "healthy"
	if p.report(c).Unchecked {
		health = "has no health check"
	}
	if p.service.IsSpare(c) {
		return health + ", gets clients only when the better hosts have left DNS"
	}
	if shunning := p.Assessment.Shunning(p.Alias, c); shunning != "" {
		return health + " and in DNS, but " + terminal.Printable(shunning)
	}
	return health + ", gets clients"
}

// health returns what is known of a service that is not known to work.
func (p *present) health(c roster.Candidate) string {
	n := p.report(c)
	e := p.latestOn(c.Address, func(e *entry) bool { return e.is(journal.Healthy, journal.Unhealthy) })
	isRestart := func(start *entry) bool { return start.host == c.Address && start.is(journal.Started) }
	since := ""
	if e != nil && e.is(journal.Unhealthy) && !slices.ContainsFunc(during(p.entries[""], span{e.Time.Add(1), forever}), isRestart) {
		since = " since " + p.clock(e.Time)
	}
	switch {
	case c.Follows && (n.CheckError != "" || n.Missing != 0):
		return p.choice(c)
	case n.CheckError != "":
		return "unhealthy" + since + ": " + n.CheckError
	case since != "": // the journal has only the past
		return "unhealthy" + since + ", when its check found: " + e.Error
	case c.Drained:
		return "drained"
	case n.Missing != 0:
		return "not ready"
	}
	return "waiting for the result of its check"
}

// readiness returns whether a healthy standby would take over.
func (p *present) readiness(c roster.Candidate) string {
	n := p.report(c)
	switch doubt := p.doubt(c); {
	case n.Hold == HoldReserved:
		return n.Obstacle
	case n.Obstacle != "":
		return "may not become active: " + p.obstacle(n)
	case doubt != "":
		return "healthy, but " + doubt
	case c.Follows:
		return "follow passes here"
	case !p.isReady(c), p.isOccupied():
		return "healthy"
	case p.isDownDespiteCheck():
		return "healthy, but so is the active host: it may have the same fault"
	}
	return "healthy, ready to take over"
}

// isDownDespiteCheck reports whether clients get nothing from an active host whose check passes.
// Then the check of a standby proves little.
func (p *present) isDownDespiteCheck() bool {
	return p.news != nil && p.news.State == availability.Down && slices.ContainsFunc(p.service.Candidates, func(c roster.Candidate) bool {
		n := p.report(c)
		return c.Role == roster.Active && n.Missing == 0 && n.Works && n.Unreachable == ""
	})
}

// isOccupied reports whether a machine that is not known to be active answers for a virtual IP. Often only the next
// candidate asks for it, but none takes over.
func (p *present) isOccupied() bool {
	isActive := func(c roster.Candidate) bool { return c.HasDuty() && !p.isSilent(c) }
	hasAnswer := func(c roster.Candidate) bool { return p.report(c).Holder != "" }
	return slices.ContainsFunc(p.service.Candidates, hasAnswer) && !slices.ContainsFunc(p.service.Candidates, isActive)
}

// obstacle returns why a host may not become active. A machine with the virtual IP may be one of ours.
func (p *present) obstacle(n *Node) string {
	if name := p.holderSeenBy(n); name != "" {
		return "it does not hear " + name + ", which has the virtual IP"
	}
	return n.Obstacle
}

// holderSeenBy returns the name of the host whose link address n has seen at the virtual IP, or "" if no host has that address.
func (p *present) holderSeenBy(n *Node) string {
	for _, o := range p.Nodes {
		if n.Holder != "" && slices.Contains(o.Links, n.Holder) {
			return o.Label()
		}
	}
	return ""
}

// occupant returns the machine of [present.isOccupied] in words.
func (p *present) occupant() string {
	for _, c := range p.service.Candidates {
		if name := p.holderSeenBy(p.report(c)); name != "" {
			return name
		}
	}
	return "another machine"
}

// doubt returns why a healthy host would not take over, or would probably fail to; "": nothing is known.
func (p *present) doubt(c roster.Candidate) string {
	n := p.report(c)
	failure := p.latestOn(c.Address, func(e *entry) bool { return e.isFailure() || e.isTakeover() })
	f, hindered := p.Assessment.Hindrance(p.Alias, c.Address)
	switch {
	case len(n.Awaits) > 0:
		return "the arbiter lets only " + strings.Join(p.names(n.Awaits), " or ") + " become active"
	case c.Refused || n.Awaits != nil:
		return "the arbiter does not let it become active"
	case c.HookFailed() && failure != nil && failure.is(journal.HookEnded):
		return with("on-activate failed there at "+p.clock(failure.Time), failure.Error)
	case c.HookFailed() && failure != nil && failure.isFailure():
		return with("taking over failed there at "+p.clock(failure.Time), failure.Cause.Detail)
	case c.HookFailed():
		return "its last attempt to serve has failed"
	case n.Database != nil && n.Database.Unready != "":
		return "a takeover would probably fail: " + n.Database.Unready
	case c.Readiness == roster.Ready:
		return ""
	case hindered && !p.service.Blocked:
		return f.Title
	case c.Readiness == roster.Doubtful:
		return "a takeover would probably fail"
	}
	return "it cannot take over now"
}

// attempt returns what a host waits for that takes over now; "": nothing is known.
func (p *present) attempt(c roster.Candidate) string {
	switch n := p.report(c); {
	case c.Role != roster.Starting && c.Role != roster.Failed, n.UnitStops:
	case n.Unit != "":
		return "its unit " + n.Unit + " has been starting " + p.since(n.UnitSince)
	case n.Hook == "active":
		return "its on-activate has been running " + p.since(n.HookSince)
	case n.Database == nil, c.Role == roster.Failed && n.Database.Role != dbreport.RoleTakingOver: // Missing outlasts an attempt
	case len(n.Database.Missing) > 0 && p.waiting() != nil:
		if awaited, between := n.Database.Awaited(c.Address); len(awaited) > 0 {
			return "it waits for data of " + strings.Join(p.names(awaited), between)
		}
		return "its data may lack transactions"
	case n.Database.Role == dbreport.RoleTakingOver:
		return "its server does not accept writes yet"
	}
	return ""
}

// releasing returns what a host does that has not finished its release; "": it has.
func (p *present) releasing(c roster.Candidate) string {
	switch n := p.report(c); {
	case n.Unit != "" && (n.UnitStops || c.Role == roster.Stopping):
		return "its unit " + n.Unit + " has been stopping " + p.since(n.UnitSince)
	case n.Hook == "inactive":
		return "its on-inactivate has been running " + p.since(n.HookSince)
	case c.Role == roster.Stopping:
		return "it has not finished its release"
	}
	return ""
}
