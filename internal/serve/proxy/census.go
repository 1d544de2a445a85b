package proxy

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file sorts the backends of a survey into those that work and those that get no clients.

// maxReasons is how many backends the reason of a problem names.
const maxReasons = 3

// census has the backends of a listener by what they do for clients.
type census struct {
	cfg *config.Proxy
	// servesAtTimes reports that backends accept some clients, whatever this look finds.
	servesAtTimes bool
	// working are the states of the backends that are known to work.
	working []State
	// waiting has a reason for each of those that is a backup and gets no clients.
	waiting []string
	// full has a reason for each of those that gets clients although it is full.
	full []string
	// isTrying reports that a backend without a check is on trial. That keeps the backups out, but only for a moment.
	isTrying bool
	// absent are the backends that get no clients.
	absent []absence
}

// absence is why a backend gets no clients.
type absence struct {
	cause          absenceCause
	reason, repair string
	isBackup       bool
	since          time.Time
	failure        error
	isInferred     bool            // only a check has failed, which does not tell what clients got until then
	problem        problem.Problem // none for a backend without weight
}

type absenceCause uint8

const (
	withoutWeight absenceCause = iota // it is out on purpose, and may be stopped
	failsChecks                       // or connections
	doesNotResolve
	recovers // it has passed one check, or accepts connections again
)

// addBackend adds a backend that has an address. lookup is why its name no longer resolves, or "".
func (v *census) addBackend(b backendSurvey, lookup string) {
	v.isTrying = v.isTrying || b.OnTrial && !b.Checked
	about, a := b.about(v.cfg, b.Why), absence{cause: recovers, isBackup: b.Backup, since: b.FailingSince}
	switch {
	case b.Weight == 0:
		v.absent = append(v.absent, absence{
			cause: withoutWeight, reason: about.Backend + ": it has weight 0",
			repair: fmt.Sprintf("Give the backend %v a weight: it has weight 0.", b.Addr),
		})
	case b.Status == "up" && !b.OnTrial:
		if v.working = append(v.working, b.State); b.Backup && !b.Eligible {
			v.waiting = append(v.waiting, about.Backend+": it is a backup, and waits until the checks of the others fail")
		} else if !b.FullSince.IsZero() {
			v.full = append(v.full, about.Backend+": "+b.Why)
		}
	case b.failure == errRecovering:
		a.repair = fmt.Sprintf("Wait for the next check of the backend %v: if it passes, the backend is healthy again. If it fails, repair the backend.", b.Addr)
		v.addFault(problem.BackendRecovers, about, a)
	case b.failure == errAcceptsAgain:
		a.repair = fmt.Sprintf("Wait for two checks of the backend %v: if they pass, it is healthy again.", b.Addr)
		v.addFault(problem.BackendAccepts, about, a)
	default:
		row := problem.BackendOut
		if isUnanswered(b.failure) {
			row = problem.BackendSilent
		} else if hasOtherRole(b.failure) {
			row = problem.BackendInOtherRole
		}
		if lookup != "" {
			about.Detail = fmt.Sprintf("it is the last known address of %s (%s): %s", b.Name, lookup, b.Why)
		}
		a.cause, a.repair, a.failure = failsChecks, repairOf(b, v.cfg, lookup), b.failure
		a.isInferred = b.Status == "unhealthy" && !b.Refuses
		v.addFault(row, about, a)
	}
}

// addUnresolved adds a name that does not resolve. Call it after addBackend.
func (v *census) addUnresolved(b config.ProxyBackend, lookup failedLookup) {
	row := problem.BackendUnresolved
	if slices.ContainsFunc(v.working, func(s State) bool { return s.Name == b.HostPort() }) {
		row = problem.BackendRemembered
		row.Severity = problem.Warning
	}
	v.addFault(row, aboutBackend(v.cfg, b.HostPort(), netip.Addr{}, lookup.why), absence{
		cause: doesNotResolve, isBackup: b.Backup,
		repair: fmt.Sprintf("Correct the name of the backend %s, or repair the DNS server that this host asks: it does not resolve.", b.HostPort()),
	})
	v.absent[len(v.absent)-1].problem.Since = lookup.since // not that of the absence: its addresses can have failed at another time
}

// addFault adds an absence that is a problem of its own.
func (v *census) addFault(row problem.Typed[problem.Backend], b problem.Backend, a absence) {
	b.Since = a.since
	a.reason, a.problem = b.Backend+": "+b.Detail, row.With(b).AfterConnect(a.failure)
	v.absent = append(v.absent, a)
}

// problems returns what the census has found. outSince is when the listener lost its last backend.
func (v *census) problems(outSince time.Time) (all []problem.Problem) {
	var mainFailures []time.Time // since when the backends fail that are no backups
	for _, a := range v.absent {
		if a.cause == withoutWeight {
			continue
		}
		all = append(all, a.problem)
		if !a.isBackup {
			mainFailures = append(mainFailures, a.since)
		}
	}
	mainWorks := slices.ContainsFunc(v.working, func(s State) bool { return !s.Backup })
	backupServes := slices.ContainsFunc(v.working, func(s State) bool { return s.Backup && (s.Eligible || v.isTrying) })
	switch {
	case mainWorks, backupServes && mainFailures == nil: // the others are out on purpose
		return all
	case backupServes:
		return slices.Insert(all, 0, v.overall(problem.OnlyBackups, slices.MaxFunc(mainFailures, time.Time.Compare)))
	case len(v.absent) == 0 && v.cfg.To.Name == "":
		return nil // the first lookup after a reload runs
	}
	return slices.Insert(all, 0, v.overall(problem.NoBackend, outSince))
}

// overall returns a problem of the whole listener.
func (v *census) overall(row problem.Typed[problem.Backends], since time.Time) problem.Problem {
	to := v.cfg.To.Name
	absent := v.absent
	if len(absent) == 0 {
		absent = []absence{{reason: "this host knows no healthy address of " + to, repair: fmt.Sprintf("Find out why %s has none: its hosts can be unhealthy, or this host does not hear them. A listener does not follow a cname.", to)}}
	}
	var reasons []string
	first := absent[0] // to repair: the one that has failed last, and so has served last
	for _, a := range absent {
		reasons = append(reasons, a.reason)
		if a.cause == failsChecks && (first.cause != failsChecks || !a.since.Before(first.since)) {
			first = a
		}
	}
	repair := first.repair + othersToStart(absent, first)
	if i := slices.IndexFunc(absent, func(a absence) bool { return a.cause == recovers }); i >= 0 && first.cause != recovers {
		repair = absent[i].repair + " " + repair
	}
	if row.Code == problem.NoBackend.Code {
		reasons = append(reasons, v.waiting...)
		if first.cause != withoutWeight && slices.ContainsFunc(absent, func(a absence) bool { return a.cause == withoutWeight }) {
			repair += " If a backend with weight 0 can serve, give it a weight."
		}
	}
	p := row.With(problem.Backends{
		Listener: v.cfg.Name, Address: v.cfg.Listen.Addr(), To: to, Detail: joinReasons(reasons), Repair: repair, Since: since,
	}).AfterConnect(first.failure)
	p.NoticedLate = len(v.absent) == 0 || first.isInferred // the hosts of a service have failed some checks before they left
	if row.Code == problem.NoBackend.Code {
		if p.Manner = v.manner(); v.servesAtTimes {
			p.Clients = problem.SomeClients
		}
	}
	return p
}

// allFull returns a problem if each backend that gets clients is full.
func (v *census) allFull() []problem.Problem {
	if v.full == nil || len(v.full)+len(v.waiting) < len(v.working) {
		return nil
	}
	p := problem.BackendsFull.With(aboutListener(v.cfg, joinReasons(v.full)))
	p.Since = slices.MaxFunc(v.working, func(a, b State) int { return a.FullSince.Compare(b.FullSince) }).FullSince
	return []problem.Problem{p}
}

// joinReasons returns the first reasons, and counts the others.
func joinReasons(all []string) string {
	if more := len(all) - maxReasons; more > 0 {
		return fmt.Sprintf("%s; and %d more", strings.Join(all[:maxReasons], "; "), more)
	}
	return strings.Join(all, "; ")
}

// manner returns in which ways the backends fail; see [problem.Problem.Manner].
func (v *census) manner() string {
	var all []string
	for _, a := range v.absent {
		switch {
		case a.cause == doesNotResolve:
			all = append(all, "unresolved")
		case a.cause != failsChecks:
		case isUnanswered(a.failure):
			all = append(all, "silent")
		case errors.Is(a.failure, syscall.ECONNREFUSED):
			all = append(all, "refusing")
		default:
			all = append(all, "failing")
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), " ")
}
