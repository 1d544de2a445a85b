package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file relates the backends of listeners to the hosts that they are on.

// isReady reports whether a listener sends clients to a backend, or would if it were no backup, and has no doubt about it.
func (b Backend) isReady() bool {
	return b.mayServe() && !b.AwaitsCheck && (b.Error == "" || b.Unverified)
}

// mayServe reports whether a backend gets clients and has not failed lately. It can be drained, or full.
func (b Backend) mayServe() bool { return b.Status == "up" && b.FailingFor == 0 && !b.Weightless }

// owners has the host of each address that stays with one host.
type owners map[netip.Addr]netip.Addr

func (a Assessment) owners() owners {
	all := owners{}
	for _, h := range a.Hosts {
		for _, address := range a.Member(h.Address).Facts.Addresses {
			all[address] = h.Address
		}
	}
	for _, s := range a.Services {
		for _, c := range s.Candidates {
			for _, address := range slices.Concat(c.OwnAddresses, c.Addresses) {
				all[address] = c.Address
			}
		}
	}
	for _, s := range a.Services {
		for _, vip := range s.VirtualIPs() {
			delete(all, vip)
		}
	}
	for _, h := range a.Hosts {
		all[h.Address] = h.Address
	}
	return all
}

// placed is a listener with its host.
type placed struct {
	Listener
	host   Host
	owners owners
}

// hostOf returns the host of a backend, or zero if that is no member. Several hosts can have one
// address, as that of a bridge: then the listener reaches its own.
func (l placed) hostOf(b Backend) netip.Addr {
	at := b.Address.Addr()
	if at.IsLoopback() || slices.Contains(l.host.Facts.Addresses, at) {
		return l.host.Address
	}
	return l.owners[at]
}

// split returns the backends on a host, and all others. It leaves out those that are meant to get no clients.
func (l placed) split(host netip.Addr) (own, others []Backend) {
	for _, b := range l.Backends {
		switch {
		case b.Weightless, b.Status == "skipped":
		case l.hostOf(b) == host:
			own = append(own, b)
		default:
			others = append(others, b)
		}
	}
	return own, others
}

func (l placed) String() string { return "the listener " + l.Name + " on " + l.host.Label() }

// listenersOf returns the listeners of some hosts that have told all their backends.
func (a Assessment) listenersOf(hosts []Host) (all []placed) {
	findOwners := sync.OnceValue(a.owners)
	for _, h := range hosts {
		for _, l := range h.Facts.Listeners {
			if l.Omitted == 0 {
				all = append(all, placed{l, h, findOwners()})
			}
		}
	}
	return all
}

// listenersNeeding returns the listeners of other hosts that would have no ready backend without a host and those that are gone.
func (a Assessment) listenersNeeding(host netip.Addr, gone []netip.Addr) (all []Outlook) {
	var others []Host
	for _, h := range a.Hosts {
		if !h.IsAlive() {
			gone = append(slices.Clip(gone), h.Address)
		} else if h.Address != host {
			others = append(others, a.Member(h.Address))
		}
	}
	for _, l := range a.listenersOf(others) {
		_, rest := l.split(host)
		stays := func(b Backend) bool {
			if slices.Contains(gone, l.hostOf(b)) {
				return false
			}
			return b.isReady() || b.OtherRole || l.To == "" && a.wouldStart(host, l.hostOf(b))
		}
		if slices.ContainsFunc(rest, stays) || !a.couldServe(host, l) || a.isOfStandby(l.Listener, l.host.Address) {
			continue
		}
		o := Outlook{Service: l.alias(), Listener: l.Name, Outcome: roster.NoHost.String(), Brief: "no host"}
		o.Text = "would have no host that works for " + l.String()
		if l.To == "" {
			o.Text = "on " + l.host.Label() + " would have no backend that is ready"
		}
		all = append(all, o)
	}
	return all
}

// wouldStart reports whether a standby is ready to start a server that runs only on the active host so far.
func (a Assessment) wouldStart(active, standby netip.Addr) bool {
	return slices.ContainsFunc(a.Member(active).Facts.Starting, func(name string) bool {
		s, _ := a.Service(name)
		from, _ := s.Candidate(active)
		to, _ := s.Candidate(standby)
		return from.HasDuty() && to.Readiness == roster.Ready
	})
}

// couldServe reports whether a listener that has other backends, too, could rely on a host instead of them.
func (a Assessment) couldServe(host netip.Addr, l placed) bool {
	own, rest := l.split(host)
	mayWork := slices.ContainsFunc(own, func(b Backend) bool { return !b.fails() })
	if l.To == "" {
		return mayWork && len(rest) > 0
	}
	// The name has lost a drained host, and would get its spares. So only a backend that fails here adds to what its service needs.
	s, _ := a.Service(l.alias())
	c, publishes := s.Candidate(host)
	hasDoubt := slices.ContainsFunc(rest, func(b Backend) bool { return !b.isReady() })
	return publishes && !s.HasDuty() && c.Works() && hasDoubt && (mayWork || len(own) == 0)
}

// listenerLacks returns what keeps the listeners of the host that looks from serving, and listeners from using that host.
func (a Assessment) listenerLacks(self Self) (all []Lack) {
	listeners := a.listenersOf(a.answering())
	for _, l := range listeners {
		why := a.whyUnused(l, listeners, self)
		if why == "" && l.host.Own {
			why = a.whyIdle(l, listeners)
		}
		if why != "" {
			all = append(all, Lack{Service: a.ownServiceOf(l), Text: l.String() + " " + why})
		}
	}
	return all
}

// ownServiceOf returns the service that a listener leads to, if the host that looks has it.
func (a Assessment) ownServiceOf(l placed) string {
	s, _ := a.Service(l.alias())
	if _, publishes := s.Candidate(a.Own()); publishes {
		return s.Name
	}
	return ""
}

// whyUnused returns why a listener that should send clients to the host that looks does not, or "".
func (a Assessment) whyUnused(l placed, all []placed, self Self) string {
	own, rest := l.split(a.Own())
	if len(own) == 0 && a.shouldLeadHere(l) {
		return "does not know this host as a backend yet"
	}
	// A listener that fails at all backends has a fault of its own, unless this host refuses it.
	failsEverywhere := len(rest) > 0 && !slices.ContainsFunc(rest, Backend.isReady)
	for _, b := range own {
		isRefusal := b.refuses() && !a.isOfStandby(l.Listener, l.host.Address)
		switch {
		case b.isReady(), b.OtherRole, a.waitsAsStandby(l):
		case b.AwaitsCheck:
			return fmt.Sprintf("has not checked the backend %v yet", b.Address)
		case b.Declines && slices.ContainsFunc(rest, Backend.isReady) && !a.shouldReturn(self.DrainedAt, b, l, all):
		case isRefusal || !failsEverywhere && !a.failedBefore(self.DrainedAt, b, all):
			return fmt.Sprintf("does not count on the backend %v: %s", b.Address, cmp.Or(b.Error, "its latest check has failed"))
		}
	}
	return ""
}

// shouldLeadHere reports whether the host that looks is among the best hosts of the name that a listener leads to.
func (a Assessment) shouldLeadHere(l placed) bool {
	s, _ := a.Service(l.alias())
	own, _ := s.Candidate(a.Own())
	isBetter := func(c roster.Candidate) bool { return c.Serves() && c.Priority < own.Priority }
	isListed := slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.isOn(own) })
	return own.Form == roster.Each && own.Serves() && own.CNAME == "" && !isListed && !slices.ContainsFunc(s.Candidates, isBetter)
}

// waitsAsStandby reports whether a listener uses only the active host of a service that a takeover would start here.
func (a Assessment) waitsAsStandby(l placed) bool {
	return slices.ContainsFunc(a.Member(a.Own()).Facts.Starting, func(name string) bool {
		s, _ := a.Service(name)
		own, _ := s.Candidate(a.Own())
		isOnStandby := func(b Backend) bool {
			c, _ := s.Candidate(l.hostOf(b))
			return b.isReady() && !c.HasDuty()
		}
		return !own.HasDuty() && !slices.ContainsFunc(l.Backends, isOnStandby)
	})
}

// failedBefore reports whether any listener has found a backend failing since before a drain, as
// the check for a primary does on each replica. The end of that drain will not change it.
func (a Assessment) failedBefore(drainedAt time.Time, b Backend, all []placed) bool {
	isOlder := func(seen Backend) bool {
		return seen.Address == b.Address && seen.FailingFor > a.now.Sub(drainedAt).Seconds()
	}
	return !drainedAt.IsZero() && slices.ContainsFunc(all, func(l placed) bool { return slices.ContainsFunc(l.Backends, isOlder) })
}

// shouldReturn reports whether a backend that declines its check has passed it on any host, and no other one has
// taken its place since a drain. Without that proof, it may be a replica behind a check for the primary.
func (a Assessment) shouldReturn(drainedAt time.Time, b Backend, l placed, all []placed) bool {
	if drainedAt.IsZero() {
		return false
	}
	hasPassed := func(seen Backend) bool { return seen.Address == b.Address && seen.PassedAgo > 0 }
	isSuccessor := func(other Backend) bool {
		return other.isReady() && other.DeclinedAgo > 0 && other.DeclinedAgo < a.now.Sub(drainedAt).Seconds()
	}
	var own, others []Backend
	for _, twin := range all {
		if twin.Name == l.Name {
			here, elsewhere := twin.split(a.Own())
			own, others = append(own, here...), append(others, elsewhere...)
		}
	}
	return slices.ContainsFunc(own, hasPassed) && !slices.ContainsFunc(others, isSuccessor)
}

// whyIdle returns why a listener of the host that looks serves nobody, or "" if it does, or the fault is elsewhere.
func (a Assessment) whyIdle(l placed, all []placed) string {
	isOfStandby := a.isOfStandby(l.Listener, l.host.Address)
	to, isPublished := a.Service(l.alias())
	twins := slices.DeleteFunc(slices.Clone(all), func(o placed) bool { return o.host.Own || o.Name != l.Name })
	hasBackend := func(o placed) bool { return slices.ContainsFunc(o.Backends, Backend.isReady) }
	switch {
	case l.Error != "" && !(isOfStandby && l.LacksAtMostAddress()):
		return "does not listen: " + l.Error
	case isOfStandby, isPublished && to.State != availability.Up:
		return ""
	case slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.AwaitsCheck }) && !hasBackend(l):
		return "has not checked its backends yet"
	case slices.ContainsFunc(l.Backends, Backend.mayServe), len(twins) > 0 && !slices.ContainsFunc(twins, hasBackend):
		return ""
	}
	return "has no backend that is ready: mrkmctl proxies"
}

// alias returns the name in To.
func (l Listener) alias() string {
	name, _, _ := strings.Cut(l.To, ":")
	return name
}

func (b Backend) isOn(c roster.Candidate) bool { return slices.Contains(c.Addresses, b.Address.Addr()) }

// isOfStandby reports whether a listener is for a virtual IP that its host does not have. Backends may accept only the active host.
func (a Assessment) isOfStandby(l Listener, host netip.Addr) bool {
	return slices.ContainsFunc(a.Services, func(s Service) bool {
		c, _ := s.Candidate(host)
		isAtVIP := l.Listen.Addr() != host && slices.Contains(c.Addresses, l.Listen.Addr())
		return s.HasDuty() && !c.HasDuty() && (isAtVIP || slices.Contains(l.TestedBy, s.Name))
	})
}

// withholdsBackend reports whether a finding is the drain or the absence of a host that could be the backend which a listener lacks.
func (a Assessment) withholdsBackend(f, lack Finding) bool {
	isDrain := f.Code == problem.Drained.Code
	isAbsence := f.Code == problem.DrainedAway.Code || f.Kind == problem.KindStopped || f.Kind == problem.KindDead
	if !isDrain && !isAbsence || lack.Code != problem.NoBackend.Code {
		return false
	}
	s, _ := a.Service(lack.Arguments["to"])
	isWithheld := func(c roster.Candidate) bool {
		return f.IsOn(c.Address) && (isDrain && c.Drained && !c.Broken && !c.Serves() || isAbsence && !c.IsAlive())
	}
	return s.State == availability.Up && !s.HasDuty() && (f.Alias == "" || f.Alias == s.Name) && slices.ContainsFunc(s.Candidates, isWithheld)
}
