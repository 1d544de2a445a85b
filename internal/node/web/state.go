package web

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
)

// state is what the page shows of the cluster and the load balancer.
type state struct {
	Host    string `json:"host"`
	Version string `json:"version"`
	// Zone is the time zone of this host, Offset its seconds east of UTC: the page shows the same clock as the texts of the host.
	Zone     string           `json:"zone"`
	Offset   int              `json:"offset"`
	Now      time.Time        `json:"now"`
	Verdict  doctor.Verdict   `json:"verdict"`
	Problems []doctor.Finding `json:"problems"`
	// Commands are those in the remedies of the problems.
	Commands []string  `json:"commands,omitempty"`
	Services []service `json:"services"`
	Omitted  int       `json:"omitted"`
	Hosts    []host    `json:"hosts"`
	Sites    []site    `json:"sites,omitempty"`
	// Listeners are those of all hosts, and Proxies those of this one with all their counters.
	Listeners []listener      `json:"listeners"`
	Proxies   []control.Proxy `json:"proxies"`
}

type host struct {
	Address netip.Addr `json:"address"`
	Own     bool       `json:"own"`
	Name    string     `json:"name"`
	Site    string     `json:"site,omitempty"`
	Status  string     `json:"status"`
	// Heard is when this host heard it last, and Since when it got its status.
	Heard time.Time `json:"heard,omitzero"`
	Since time.Time `json:"since,omitzero"`
	Voter bool      `json:"voter,omitempty"`
	// The rest is what the host has told.
	Version string              `json:"version,omitempty"`
	Hearing map[netip.Addr]bool `json:"hearing,omitzero"`
}

type service struct {
	Name    string       `json:"name"`
	Problem string       `json:"problem"` // its condition; "": it is fine
	Down    bool         `json:"down,omitempty"`
	Nodes   []node       `json:"nodes"`
	Level   doctor.Level `json:"level"`
	standing
	// Addresses are those at which clients reach it.
	Addresses []netip.Addr `json:"addresses"`
	Exclusive bool         `json:"exclusive,omitempty"`
	// Database is the key of the configuration that makes it a database, such as postgres.
	Database string `json:"database,omitempty"`
	// Ignored are the hosts that publish the name although it belongs to others.
	Ignored []string `json:"ignored,omitempty"`
	Single  bool     `json:"single,omitempty"` // it has a duty that moves
	// Next is the host that would take over, "" for none. Doubtful reports that it would probably fail.
	Next     string `json:"next,omitempty"`
	Doubtful bool   `json:"doubtful,omitempty"`
	// Failover is what becomes of it if its active host dies; nil: no single host has it.
	Failover *doctor.Outlook `json:"failover,omitempty"`
}

// standing is what the clients of a service or a listener get, since when, and its first cause.
type standing struct {
	State availability.State `json:"state"`
	Since time.Time          `json:"since,omitzero"`
	Cause string             `json:"cause,omitempty"`
	// OrEarlier reports that the state may have begun before Since.
	OrEarlier bool `json:"or_earlier,omitempty"`
	// OrLater reports that it may have begun much later.
	OrLater bool `json:"or_later,omitempty"`
}

func standingOf(s doctor.Standing) standing {
	shown := standing{State: s.State, Since: s.Since, OrEarlier: s.OrEarlier, OrLater: s.OrLater}
	if len(s.Causes) > 0 {
		shown.Cause = s.Causes[0].Cause
	}
	return shown
}

// node is what a host does for a service.
type node struct {
	Name  string `json:"name"`
	State string `json:"state"`
	// Unhealthy reports that the service does not work on an active host.
	Unhealthy bool `json:"unhealthy,omitempty"`
	// Data is what the host has of a replicated database, and Database the same in a few words.
	Data     *why.Database `json:"data,omitempty"`
	Database string        `json:"database,omitempty"`
}

// stateOf returns what the page shows now.
func stateOf(ctx context.Context, n Node) state {
	a, databases := control.AskForStatus(ctx, n.Survey)
	s := state{Version: n.Daemon.Version(), Problems: a.Findings(), Services: []service{}, Proxies: append([]control.Proxy{}, n.Daemon.Proxies()...)}
	s.Now, s.Verdict, s.Listeners = time.Now(), a.Verdict(), listenersOf(a)
	var remedies []string
	for _, f := range slices.Concat(s.Verdict.Causes, s.Problems) {
		remedies = append(remedies, f.Remedy)
	}
	s.Commands = terminal.Commands(remedies...)
	s.Zone, s.Offset = s.Now.Zone()
	voters := a.Member(n.Daemon.View().Self()).Facts.Voters
	for _, h := range a.Hosts {
		m := a.Member(h.Address)
		s.Hosts = append(s.Hosts, host{h.Address, h.Own, h.Label(), h.Site, h.Word(), m.Heard, h.Since, slices.Contains(voters, h.Address), m.Facts.Version, m.Facts.Hearing})
		if h.Own {
			s.Host = h.Label()
		}
	}
	s.Sites = sitesOf(a)
	order := []string{"dead", "silent", "heard", "unknown", "stopped", "alive"}
	slices.SortStableFunc(s.Hosts, func(a, b host) int { return cmp.Compare(slices.Index(order, a.Status), slices.Index(order, b.Status)) })
	s.Omitted = max(0, len(a.Services)-maxServices)
	for _, of := range a.Services[:len(a.Services)-s.Omitted] {
		s.Services = append(s.Services, cardOf(a, of, control.ServiceStatusOf(a, of, databases)))
	}
	return s
}

// cardOf returns the status of a service with the details that only the page shows.
func cardOf(a doctor.Assessment, of doctor.Service, status control.ServiceStatus) service {
	card := service{
		Name:      status.Name,
		Down:      status.Availability == availability.Down,
		Nodes:     []node{},
		Level:     status.Level,
		standing:  standingOf(a.Standing(availability.OfService(of.Name))),
		Addresses: status.Addresses,
		Exclusive: of.IsExclusive(),
		Single:    of.HasDuty(),
		Failover:  status.Failover,
	}
	if card.Down {
		card.Problem = "no host serves it"
	} else if of.Exposed {
		card.Problem = "no standby"
	}
	// The status names only a ready standby. The page also names one that would probably fail.
	if next, found := of.Next(); found && of.HasDuty() && !of.OutOfTouch {
		card.Next = next.Label()
		card.Doubtful = next.Readiness != roster.Ready
	}
	for _, h := range of.Ignored {
		card.Ignored = append(card.Ignored, h.Label())
	}
	for i, c := range of.Candidates {
		part := status.Hosts[i]
		unhealthy := c.IsAlive() && c.Role == roster.Active && !c.Healthy
		card.Database = cmp.Or(card.Database, a.Member(c.Address).Facts.Standings[of.Name].Kind)
		card.Nodes = append(card.Nodes, node{part.Name, part.State, unhealthy, part.Database, databaseOf(part.Database)})
	}
	return card
}

// databaseOf returns what a host has of a replicated database; "" for nil.
func databaseOf(d *why.Database) string {
	if d == nil {
		return ""
	}
	text := string(d.Role)
	if d.Role == dbreport.RoleReplica { // in whole seconds: what changes all the time would disturb the reader
		text = fmt.Sprintf("replica, %.0f s behind", d.Lag)
	}
	if d.Unready != "" {
		text += ", not ready"
	}
	return text
}
