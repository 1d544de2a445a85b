package web

import (
	"cmp"
	"net/netip"
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/doctor"
)

// listener is a listener of the load balancer on all hosts that have one of this name.
type listener struct {
	Name     string       `json:"name"`
	Level    doctor.Level `json:"level"`
	standing              // on the host where it is worst
	Network  string       `json:"network"`
	To       string       `json:"to,omitempty"`
	Sockets  []socket     `json:"sockets"`
	Backends []backend    `json:"backends"`
	Omitted  int          `json:"omitted,omitempty"` // backends
}

// socket is a listener on one host. Error is why it does not listen.
type socket struct {
	Host   string         `json:"host"`
	Listen netip.AddrPort `json:"listen"`
	Error  string         `json:"error,omitempty"`
	Open   int64          `json:"open"`
}

// backend is a backend as all hosts see it. Up is how many of them send it connections, and Faults
// has the others.
type backend struct {
	Address netip.AddrPort `json:"address"`
	Name    string         `json:"name,omitempty"`
	Backup  bool           `json:"backup,omitempty"`
	Open    int64          `json:"open"`
	Up      int            `json:"up"`
	Faults  []fault        `json:"faults,omitempty"`
}

type fault struct {
	Host   string `json:"host"`
	Status string `json:"status"`
	Error  string `json:"error,omitempty"`
}

// listenersOf joins the listeners of all hosts by their names.
func listenersOf(a doctor.Assessment) []listener {
	all := []listener{}
	for _, h := range a.Hosts {
		for _, of := range a.Member(h.Address).Facts.Listeners {
			i := slices.IndexFunc(all, func(l listener) bool { return l.Name == of.Name })
			if i < 0 {
				level := a.Level(func(f doctor.Finding) bool { return f.IsOfListener(of.Name) })
				i, all = len(all), append(all, listener{Name: of.Name, Level: level, Network: of.Network, To: of.To, Backends: []backend{}})
				all[i].State = availability.Up
			}
			if s := a.Standing(availability.OfListener(of.Name, h.Address)); s.State.Compare(all[i].State) > 0 {
				all[i].standing = standingOf(s)
			}
			all[i].add(a, h.Label(), of)
		}
	}
	slices.SortFunc(all, func(a, b listener) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// add adds the listener of a host.
func (l *listener) add(a doctor.Assessment, host string, of doctor.Listener) {
	l.Sockets, l.Omitted = append(l.Sockets, socket{host, of.Listen, of.Error, of.Open}), max(l.Omitted, of.Omitted)
	for _, seen := range of.Backends {
		i := slices.IndexFunc(l.Backends, func(b backend) bool { return b.Address == seen.Address })
		if i < 0 {
			name := cmp.Or(a.Member(seen.Address.Addr()).Name, seen.Name)
			i, l.Backends = len(l.Backends), append(l.Backends, backend{Address: seen.Address, Name: name, Backup: seen.Backup})
		}
		b := &l.Backends[i]
		if b.Open += seen.Open; seen.Status == "up" {
			b.Up++
		} else {
			b.Faults = append(b.Faults, fault{host, seen.Status, seen.Error})
		}
	}
}
