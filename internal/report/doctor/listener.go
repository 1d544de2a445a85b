package doctor

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// MaxListeners is how many listeners a host tells the others at most.
const MaxListeners = 256

// Listener is a listener of the load balancer, as its host tells the others.
type Listener struct {
	Name    string         `json:"name"`
	Network string         `json:"network"`
	Listen  netip.AddrPort `json:"listen"`
	To      string         `json:"to,omitempty"`    // the alias and port of the backends
	Error   string         `json:"error,omitempty"` // why it does not listen
	Open    int64          `json:"open,omitempty"`
	// TestedBy has the aliases whose client checks test only this listener.
	TestedBy []string `json:"tested_by,omitempty"`
	// Backends lacks the Omitted ones, for which the facts had no room.
	Backends []Backend `json:"backends,omitempty"`
	Omitted  int       `json:"omitted,omitempty"`
}

// Backend is a backend of a listener. Most of its fields are those of mrkmctl proxies.
type Backend struct {
	Address netip.AddrPort `json:"address"`
	Name    string         `json:"name,omitempty"`
	Backup  bool           `json:"backup,omitempty"`
	Status  string         `json:"status"`
	Error   string         `json:"error,omitempty"`
	Open    int64          `json:"open,omitempty"`
	// Ready reports that its latest check has passed, and that it would get clients.
	Ready bool `json:"ready,omitempty"`
	// PassedAgo is the age of its latest good check, and FailingFor that of its first failure; 0: that is not known.
	// They are in seconds, since the clocks of hosts differ.
	PassedAgo  float64 `json:"passed_ago,omitempty"`
	FailingFor float64 `json:"failing_for,omitempty"`

	Weightless bool `json:"weightless,omitempty"`
	// AwaitsCheck reports that the check of the present configuration has no result yet.
	AwaitsCheck bool `json:"awaits_check,omitempty"`
	// Unverified reports that Error is only about its certificate. It gets clients all the same.
	Unverified bool `json:"unverified,omitempty"`
	// OtherRole reports that its check has found a replica in place of a primary, or the reverse.
	OtherRole bool `json:"other_role,omitempty"`
	// Declines reports that its latest check has got another answer than it expects, such as a status 503.
	// DeclinedAgo is the age of the latest such check, in seconds; 0: there was none.
	Declines    bool    `json:"declines,omitempty"`
	DeclinedAgo float64 `json:"declined_ago,omitempty"`
}

// isAt reports whether the listener gets the clients of another one, whose address is a virtual IP.
func (l Listener) isAt(other Listener) bool {
	own, vip := l.Listen.Addr(), other.Listen.Addr()
	hasAddress := own == vip || own == netip.IPv6Unspecified() || own == netip.IPv4Unspecified() && vip.Is4()
	return hasAddress && l.Listen.Port() == other.Listen.Port() && l.Network == other.Network
}

// AliasesTesting returns [Listener.TestedBy] of the listeners with a name on all hosts, sorted.
func (a Assessment) AliasesTesting(listener string) (all []string) {
	for _, h := range a.members {
		for _, l := range h.Facts.Listeners {
			if l.Name == listener {
				all = append(all, l.TestedBy...)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// lackingListeners adds the hosts of a service that lack a listener which another one has at its
// virtual IP, or at all addresses if the client check of the service tests it.
func (x *search) lackingListeners() {
	servicesAt, testedAt := map[netip.Addr]roster.Service{}, map[string]map[string]netip.Addr{} // the second one by site and alias
	for _, s := range x.Services {
		for _, vip := range s.VirtualIPs() {
			servicesAt[vip] = s
			for _, c := range s.Select(func(c roster.Candidate) bool { return isMeantFor(c, vip) }) {
				if testedAt[c.Site] == nil {
					testedAt[c.Site] = map[string]netip.Addr{}
				}
				testedAt[c.Site][s.Name] = cmp.Or(testedAt[c.Site][s.Name], vip)
			}
		}
	}
	type place struct {
		network string
		netip.AddrPort
	}
	compared := map[place]bool{}
	for _, h := range x.telling() {
		for _, listener := range h.Facts.Listeners {
			for _, l := range listener.atVIPs(testedAt[h.Site]) {
				if s, isAtVIP := servicesAt[l.Listen.Addr()]; isAtVIP && !compared[place{l.Network, l.Listen}] {
					compared[place{l.Network, l.Listen}] = true
					x.compareListener(s, h, l)
				}
			}
		}
	}
}

// isMeantFor reports whether a virtual IP of a service is not just that of another site.
func isMeantFor(c roster.Candidate, vip netip.Addr) bool {
	return c.Site == "" || slices.Contains(c.Addresses, vip)
}

// atVIPs returns a listener at all addresses once for the virtual IP of each service that tests it, and any other one as it is.
func (l Listener) atVIPs(vips map[string]netip.Addr) (all []Listener) {
	if !l.Listen.Addr().IsUnspecified() {
		return []Listener{l}
	}
	for _, alias := range l.TestedBy {
		there := l
		there.Listen = netip.AddrPortFrom(vips[alias], l.Listen.Port())
		if l.isAt(there) {
			all = append(all, there)
		}
	}
	return all
}

// compareListener adds the hosts of a service that lack a listener of one of them. If the client
// check tests that listener, such a standby has found that itself, and goes last.
func (x *search) compareListener(s roster.Service, owner *Host, l Listener) {
	for _, c := range s.Candidates {
		h := x.hosts[c.Address]
		if h == nil || !h.tellsAllListeners(owner.Facts.Version) || !isMeantFor(c, l.Listen.Addr()) {
			continue
		}
		if slices.ContainsFunc(h.Facts.Listeners, func(own Listener) bool { return own.isAt(l) }) {
			continue
		}
		lack := problem.LackedListener{Alias: s.Name, Name: l.Name, Network: strings.ToUpper(l.Network), Listen: l.Listen.String(), Owner: owner.Label()}
		x.add(problem.ListenerLacking.With(lack).At(h.Address))
		f := x.found[len(x.found)-1]
		f.isTested = slices.Contains(l.TestedBy, s.Name)
		if f.isTested {
			f.Fails = []string{s.Name}
		}
	}
}

var serviceIsDown = problem.NoBackend.If("its service is down", problem.Row{
	Remedy: "It leads to {to}, which is down. Repair that first: mrkmctl why {to}",
})

// referListeners sends the reader from a listener without a backend to its service, if that is down.
func (x *search) referListeners() {
	for _, f := range x.found {
		to := f.Arguments["to"]
		isOwn := to == f.Alias // the service at whose address it listens can be down because of the listener
		if f.Code == problem.NoBackend.Code && !isOwn && x.standings[availability.OfService(to)].State == availability.Down {
			f.Problem = f.As(serviceIsDown.Row)
		}
	}
}

const onlyLocally = "The check of {to} passes on the backend's own host, but the listener is refused at that host's address. " +
	"See there with ss -tulpn whether the server listens only at 127.0.0.1, or at another port than in to: of the listener. " +
	"Otherwise look for a firewall that rejects them. If the server has just been repaired, it is tried again within a minute."

// refusedOutside has the variants for backends that work by their own checks, and refuse the listener.
var refusedOutside = map[problem.Code]problem.Row{
	problem.NoBackend.Code:   problem.NoBackend.If("they refuse, and pass their own checks", problem.Row{Remedy: onlyLocally}).Row,
	problem.OnlyBackups.Code: problem.OnlyBackups.If("the others refuse, and pass their own checks", problem.Row{Remedy: onlyLocally}).Row,
	problem.BackendOut.Code:  problem.BackendOut.If("it refuses, and passes its own check", problem.Row{Remedy: onlyLocally}).Row,
}

// compareBackends changes the remedy of a listener if each backend that the fault is about refuses it, and passes its own check.
func (x *search) compareBackends() {
	for _, f := range x.found {
		variant, isOfBackends := refusedOutside[f.Code]
		if !isOfBackends {
			continue
		}
		failing := x.failingBackends(f)
		hasOtherFault := func(b Backend) bool { return !b.refuses() || !x.passesCheck(f.Arguments["to"], b.Address.Addr()) }
		if len(failing) > 0 && !slices.ContainsFunc(failing, hasOtherFault) {
			f.Problem = f.As(variant)
		}
	}
}

// failingBackends returns those that the fault of a listener is about, as each of its hosts tells them.
func (x *search) failingBackends(f *fault) (all []Backend) {
	only := f.Arguments["backend"]
	for _, host := range f.hosts {
		for _, l := range cmp.Or(x.hosts[host], &Host{}).Facts.Listeners {
			for _, b := range l.Backends {
				if l.Name == f.Arguments["listener"] && b.fails() && (only == "" || only == b.Address.String()) {
					all = append(all, b)
				}
			}
		}
	}
	return all
}

// passesCheck reports whether the host that serves an alias at an address has told that its latest check has passed.
func (x *search) passesCheck(alias string, at netip.Addr) bool {
	passes := func(c roster.Candidate) bool {
		h := x.hosts[c.Address]
		return c.Serves() && slices.Contains(c.Addresses, at) && h != nil && h.Untold == nil && !h.Unanswered && slices.Contains(h.Facts.Passing, alias)
	}
	return slices.ContainsFunc(x.Services, func(s roster.Service) bool { return s.Name == alias && slices.ContainsFunc(s.Candidates, passes) })
}

func (b Backend) fails() bool { return b.Status != "up" && b.Error != "" }

func (b Backend) refuses() bool { return strings.HasSuffix(b.Error, syscall.ECONNREFUSED.Error()) }

// Shunning says which listener leads to an alias, and sends one of its hosts no clients; "": none does.
func (a Assessment) Shunning(alias string, c roster.Candidate) string {
	for _, h := range a.Hosts {
		if !h.IsAlive() {
			continue
		}
		for _, l := range a.Member(h.Address).Facts.Listeners {
			i := slices.IndexFunc(l.Backends, func(b Backend) bool { return b.fails() && b.isOn(c) })
			if i >= 0 && l.alias() == alias {
				return "the listener " + l.Name + " on " + h.Label() + " sends it no clients: " + l.Backends[i].Error
			}
		}
	}
	return ""
}

// agesDiffer is by how many seconds the ages that two hosts tell must differ to prove an order: facts take time to travel.
const agesDiffer = 1

// hasBackend reports whether a backend of a listener is ready on a host, by a check that is newer than the failures
// of these backends elsewhere. A standby has no clients, so it learns of a shared fault only at its next check.
func (h *Host) hasBackend(listener string, failing []Backend) bool {
	isProven := func(b Backend) bool {
		age := b.PassedAgo + h.FactsAge.Seconds() + agesDiffer
		return b.Ready && b.PassedAgo > 0 && !slices.ContainsFunc(failing, func(f Backend) bool { return f.FailingFor < age })
	}
	return h != nil && h.Untold == nil && slices.ContainsFunc(h.Facts.Listeners, func(l Listener) bool {
		return l.Name == listener && slices.ContainsFunc(l.Backends, isProven)
	})
}

// wouldListen reports whether a host has told of a listener like that of another one, which has its socket. One that waits
// for its address counts only beside a taken port: the kernel has not tested its right to bind.
func (h *Host) wouldListen(like Listener) bool {
	return h != nil && h.Untold == nil && slices.ContainsFunc(h.Facts.Listeners, func(l Listener) bool {
		mayBind := l.Error == "" || l.LacksAtMostAddress() && strings.HasSuffix(like.Error, syscall.EADDRINUSE.Error())
		return l.Name == like.Name && (l.isAt(like) || len(l.TestedBy) > 0) && mayBind
	})
}

// LacksAtMostAddress reports whether a listener has no error, or only that its host lacks the address, as a standby does a virtual IP.
func (l Listener) LacksAtMostAddress() bool {
	return l.Error == "" || strings.HasSuffix(l.Error, syscall.EADDRNOTAVAIL.Error())
}

// tellsAllListeners reports whether a host is known to have no others. One with another release may tell none.
func (h *Host) tellsAllListeners(release string) bool {
	return h.IsAlive() && h.Untold == nil && h.Facts.Version == release && len(h.Facts.Listeners) < MaxListeners
}
