package doctor

import (
	"net/netip"
	"slices"
	"strings"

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
	// Ready reports that its check has passed, and that it would get clients.
	Ready bool `json:"ready,omitempty"`
}

// isAt reports whether the listener gets the clients of another one, whose address is a virtual IP.
func (l Listener) isAt(other Listener) bool {
	own, vip := l.Listen.Addr(), other.Listen.Addr()
	hasAddress := own == vip || own == netip.IPv6Unspecified() || own == netip.IPv4Unspecified() && vip.Is4()
	return hasAddress && l.Listen.Port() == other.Listen.Port() && l.Network == other.Network
}

// lackingListeners adds the hosts of a service that lack a listener which another one has at its virtual IP.
func (x *search) lackingListeners() {
	servicesAt := map[netip.Addr]roster.Service{}
	for _, s := range x.Services {
		for _, vip := range s.VirtualIPs() {
			servicesAt[vip] = s
		}
	}
	type place struct {
		network string
		netip.AddrPort
	}
	compared := map[place]bool{}
	for _, h := range x.telling() {
		for _, l := range h.Facts.Listeners {
			if s, isAtVIP := servicesAt[l.Listen.Addr()]; isAtVIP && !compared[place{l.Network, l.Listen}] {
				compared[place{l.Network, l.Listen}] = true
				x.compareListener(s, h, l)
			}
		}
	}
}

// compareListener adds the hosts of a service that lack a listener of one of them.
func (x *search) compareListener(s roster.Service, owner *Host, l Listener) {
	for _, c := range s.Candidates {
		h := x.hosts[c.Address]
		if h == nil || !h.tellsAllListeners(owner.Facts.Version) {
			continue
		}
		if !slices.ContainsFunc(h.Facts.Listeners, func(own Listener) bool { return own.isAt(l) }) {
			lack := problem.LackedListener{Alias: s.Name, Name: l.Name, Network: strings.ToUpper(l.Network), Listen: l.Listen.String(), Owner: owner.Label()}
			x.add(problem.ListenerLacking.With(lack).At(h.Address))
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

// hasBackend reports whether a host has told that a backend of a listener is ready.
func (h *Host) hasBackend(listener string) bool {
	return h != nil && h.Untold == nil && slices.ContainsFunc(h.Facts.Listeners, func(l Listener) bool {
		return l.Name == listener && slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Ready })
	})
}

// tellsAllListeners reports whether a host is known to have no others. One with another release may tell none.
func (h *Host) tellsAllListeners(release string) bool {
	return h.IsAlive() && h.Untold == nil && h.Facts.Version == release && len(h.Facts.Listeners) < MaxListeners
}
