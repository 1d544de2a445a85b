package doctor

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
)

// This file sends the reader from a client check that fails to a known fault at the address that it tests.

const repairFirst = "First repair what fails at a virtual IP of this service: "

// referClientChecks makes such a fault a cause of the state of the service, and leaves all advice to it.
// The finding of the check stays: its port is not known, so it can have another cause, too.
func (x *search) referClientChecks() {
	causes := x.indexFaults(slices.DeleteFunc(slices.Clone(x.found), func(f *fault) bool { return isSymptom(f.Code) }))
	for _, check := range x.found {
		if !isSymptom(check.Code) {
			continue
		}
		others := causes.about(check.Alias)
		i := slices.IndexFunc(others, func(f *fault) bool {
			return x.failsAtAddress(f, check) && !f.isLongBefore(check) && !check.isLongBefore(f)
		})
		if i < 0 {
			x.suggestListener(check, others)
			continue
		}
		cause := others[i]
		cause.effects = append(cause.effects, effect{host: check.Host, alias: check.Alias, harms: availability.OfService(check.Alias)})
		check.Remedy, check.TryMove = repairFirst+x.words(cause).Title+".", false
		check.NamesUnitLog = false
		check.Faults = slices.Clone(check.Faults)
		for i := range check.Faults {
			check.Faults[i].Remedy = "" // it would replace that of the problem
		}
	}
}

// suggestListener begins the advice of a check with a listener that has gone down with it, and may be meant for its
// address. That proves no cause. But no move is advised to hosts on which that listener is down, too.
func (x *search) suggestListener(check *fault, others []*fault) {
	isDown := func(name string, host netip.Addr) bool {
		return x.standings[availability.OfListener(name, host)].State == availability.Down
	}
	i := slices.IndexFunc(others, func(f *fault) bool {
		name := f.Arguments["listener"]
		return f.mayBeForAnyService() && isDown(name, check.Host) && f.harms(availability.OfListener(name, check.Host)) &&
			!f.isLongBefore(check) && !check.isLongBefore(f)
	})
	if i < 0 {
		return
	}
	name := others[i].Arguments["listener"]
	hint := "The listener " + name + " is down on {host}, too. If it is meant to serve {alias}, repair it first: mrkmctl why " + string(shell.Word(name)) + "."
	check.Remedy, check.Besides = hint+" "+check.Remedy, strings.TrimSpace(hint+" "+check.Besides)
	mayHelp := func(c roster.Candidate) bool { return !isDown(name, c.Address) }
	check.TryMove = check.TryMove && slices.ContainsFunc(x.Services, func(s roster.Service) bool {
		return s.Name == check.Alias && slices.ContainsFunc(moveTargets(s, check.Host), mayHelp)
	})
}

// mayBeForAnyService reports whether a fault is of a listener at no virtual IP, which is at all addresses or has no socket.
func (f *fault) mayBeForAnyService() bool {
	address, _ := netip.ParseAddr(f.Arguments["address"])
	return f.Alias == "" && (address.IsUnspecified() || f.Code == problem.NotListening.Code)
}

// failsAtAddress reports whether a fault is of the resolver, or lets a listener turn clients away, at the host and virtual IP that a check tests.
func (x *search) failsAtAddress(f, check *fault) bool {
	facts := cmp.Or(x.hosts[check.Host], &Host{}).Facts
	if f.isTested { // an answer is from another program
		return f.Alias == check.Alias && slices.Contains(f.hosts, check.Host) && !problem.AnswersWithError.In(check.Faults)
	}
	if availability.FailsTestOfResolver(f.Problem, check.Arguments["detail"]) {
		return slices.Contains(f.hosts, check.Host) && slices.Contains(facts.ResolverOf, check.Alias)
	}
	return slices.ContainsFunc(f.effects, func(e effect) bool {
		isTested := e.alias == check.Alias || x.tests(check.Alias, e.harms.Name, check.Host)
		return e.host == check.Host && isTested && e.harms.Kind == availability.Listener &&
			(x.standings[e.harms].State == availability.Down || f.turnsAway(check))
	})
}

// closedConnection matches the error of a check whose server has closed the connection. Hosts of
// 0.12 send that error only as text.
var closedConnection = regexp.MustCompile(`(?i)\b(EOF|connection reset|connection was closed|closed the connection|broken pipe|empty reply)\b`)

// turnsAway reports whether the fault of a degraded listener keeps out the testers of a check.
// A missing PROXY header may spare them, so it does only if their connections were closed.
func (f *fault) turnsAway(check *fault) bool {
	wasClosed := closedConnection.MatchString(check.Arguments["detail"])
	return slices.Contains(problem.OfNewClients, f.Code) || f.Code == problem.NoProxyHeader.Code && wasClosed
}

// isLongBefore reports whether a fault is known to have begun too early to be the cause of another one.
func (f *fault) isLongBefore(other *fault) bool {
	return !f.Since.IsZero() && other.Since.Sub(f.Since) > noticedTogether
}
