package proxy

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/check"
	"murakumo/internal/config"
	"murakumo/internal/core/problem"
)

// This file finds the problems of the backends of a listener.

// maxReasons is how many backends the reason of a problem names.
const maxReasons = 3

// backendProblems returns the backends that get no clients, and one more problem if no backend is left, or only
// a backup. That one explains the others. They go on meanwhile, so none seems to be over.
func (s *service) backendProblems() []problem.Problem {
	v, hasJustServed := survey{cfg: s.cfg.Load()}, s.relapses.goOn(time.Now())
	unresolved := s.unresolvedBackends(v.cfg)
	for _, b := range s.pool.Backends() {
		state := s.pool.State(b)
		v.addBackend(b, state, unresolved[state.Name].why)
		v.addFlaky(b, state)
		v.addAwaited(b, state)
		v.addUnverified(b, state)
		v.servesAtTimes = v.servesAtTimes || hasJustServed && state.Eligible
	}
	for _, b := range v.cfg.Backends {
		if lookup, hasFailed := unresolved[b.HostPort()]; hasFailed {
			v.addUnresolved(b, lookup)
		}
	}
	return slices.Concat(v.allFull(), v.problems(s.pool.OutSince()), v.flaky, v.awaited, v.unverified)
}

// survey collects what one look at the backends of a listener finds.
type survey struct {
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
	// flaky has a problem for each backend whose check fails now and then, and awaited for each that keeps clients waiting.
	flaky, awaited []problem.Problem
	// unverified has a problem for each backend whose certificate the check cannot verify.
	unverified []problem.Problem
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
func (v *survey) addBackend(b *Backend, state State, lookup string) {
	v.isTrying = v.isTrying || state.OnTrial && !state.Checked
	switch {
	case state.Weight == 0:
		v.absent = append(v.absent, absence{
			cause: withoutWeight, reason: b.Addr.String() + ": it has weight 0",
			repair: fmt.Sprintf("Give the backend %v a weight: it has weight 0.", b.Addr),
		})
	case state.Status == "up" && !state.OnTrial:
		if v.working = append(v.working, state); state.Backup && !state.Eligible {
			v.waiting = append(v.waiting, b.Addr.String()+": it is a backup, and waits until the checks of the others fail")
		} else if !state.FullSince.IsZero() {
			v.full = append(v.full, b.Addr.String()+": "+state.Why)
		}
	case state.failure == errRecovering:
		v.addFault(problem.BackendRecovers,
			problem.Backend{Backend: b.Addr.String(), Peer: b.Addr.Addr(), Detail: state.Why, Since: state.FailingSince},
			absence{
				cause: recovers, isBackup: state.Backup,
				repair: fmt.Sprintf("Wait for the next check of the backend %v: if it passes, the backend is healthy again. If it fails, repair the backend.", b.Addr),
			})
	case state.failure == errAcceptsAgain:
		v.addFault(problem.BackendAccepts,
			problem.Backend{Backend: b.Addr.String(), Peer: b.Addr.Addr(), Detail: state.Why, Since: state.FailingSince},
			absence{
				cause: recovers, isBackup: state.Backup,
				repair: fmt.Sprintf("Wait for two checks of the backend %v: if they pass, it is healthy again.", b.Addr),
			})
	default:
		row, why, repair := problem.BackendOut, state.Why, repairOf(b, state)
		if isUnanswered(state.failure) {
			row = problem.BackendSilent
		} else if hasOtherRole(state.failure) {
			row = problem.BackendInOtherRole
		}
		if isTimeout(state.failure) || errors.Is(state.failure, syscall.ETIMEDOUT) {
			key, limit := "connect-timeout", v.cfg.ConnectTimeout
			if state.Status == "unhealthy" {
				key, limit = "check-timeout", v.cfg.CheckTimeout
			}
			repair += fmt.Sprintf(" If it is only slow, and clients wait longer than %v, raise %s and reload.", limit, key)
		}
		if v.cfg.SendProxy != 0 && b.rejectsCheck(state) {
			repair += " The listener has send-proxy, so the backend has to expect a PROXY header."
		}
		if state.Status == "failing" && !state.Checked {
			repair += " It is tried again within a minute."
		}
		switch {
		case lookup != "": // the address can be out of date
			why = fmt.Sprintf("it is the last known address of %s (%s): %s", state.Name, lookup, why)
			repair = fmt.Sprintf("Correct the name of the backend %s, or its DNS record: it no longer resolves, and its last address %v fails.", state.Name, b.Addr)
		case needsLookup(state.Name):
			repair += fmt.Sprintf(" This host resolves %s to that address: if it is wrong, correct DNS or /etc/hosts.", state.Name)
		}
		v.addFault(row,
			problem.Backend{Backend: b.Addr.String(), Peer: b.Addr.Addr(), Detail: why, Since: state.FailingSince},
			absence{cause: failsChecks, repair: repair, isBackup: state.Backup, failure: state.failure, isInferred: state.Status == "unhealthy" && !state.Refuses})
	}
}

// addFlaky adds a backend whose check fails now and then, unless it is not meant to get clients.
func (v *survey) addFlaky(b *Backend, state State) {
	isSpare := state.Weight == 0 || state.Backup && !state.Eligible
	if state.flaky == nil || isSpare {
		return
	}
	v.flaky = append(v.flaky, problem.BackendFlaky.With(problem.Backend{
		Listener: v.cfg.Name, Address: v.cfg.Listen.Addr(), Backend: b.Addr.String(), Peer: b.Addr.Addr(), Detail: state.flaky.Error(),
	}))
}

// addUnverified adds a backend whose certificate the check cannot verify.
func (v *survey) addUnverified(b *Backend, state State) {
	if state.unverified == nil {
		return
	}
	v.unverified = append(v.unverified, problem.BackendUnverified.With(problem.Backend{
		Listener: v.cfg.Name, Address: v.cfg.Listen.Addr(), Backend: b.Addr.String(), Peer: b.Addr.Addr(), Detail: state.unverified.Error(),
	}))
}

// needsLookup reports whether the file has a name for a backend, and no address.
func needsLookup(hostPort string) bool {
	_, err := netip.ParseAddrPort(hostPort)
	return hostPort != "" && err != nil
}

// addUnresolved adds a name that does not resolve. Call it after addBackend.
func (v *survey) addUnresolved(b config.ProxyBackend, lookup failedLookup) {
	row := problem.BackendUnresolved
	if slices.ContainsFunc(v.working, func(s State) bool { return s.Name == b.HostPort() }) {
		row = problem.BackendRemembered
		row.Severity = problem.Warning
	}
	v.addFault(row, problem.Backend{Backend: b.HostPort(), Detail: lookup.why}, absence{
		cause: doesNotResolve, isBackup: b.Backup,
		repair: fmt.Sprintf("Correct the name of the backend %s, or repair the DNS server that this host asks: it does not resolve.", b.HostPort()),
	})
	v.absent[len(v.absent)-1].problem.Since = lookup.since // not that of the absence: its addresses can have failed at another time
}

// addFault adds an absence that is a problem of its own.
func (v *survey) addFault(row problem.Typed[problem.Backend], b problem.Backend, a absence) {
	b.Listener, b.Address, b.To = v.cfg.Name, v.cfg.Listen.Addr(), v.cfg.To.Name
	a.reason, a.since, a.problem = b.Backend+": "+b.Detail, b.Since, row.With(b).AfterConnect(a.failure)
	v.absent = append(v.absent, a)
}

// problems returns what the survey has found. outSince is when the listener lost its last backend.
func (v *survey) problems(outSince time.Time) (all []problem.Problem) {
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
func (v *survey) overall(row problem.Typed[problem.Backends], since time.Time) problem.Problem {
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
	p.BeginsEarly = first.isInferred
	if row.Code == problem.NoBackend.Code {
		if p.Manner = v.manner(); v.servesAtTimes {
			p.Clients = problem.SomeClients
		}
	}
	return p
}

// othersToStart returns what to add to the repair of the last backend if that still runs, and others
// are stopped: it may only fail under their load.
func othersToStart(absent []absence, last absence) string {
	refuses := func(a absence) bool { return !a.isBackup && errors.Is(a.failure, syscall.ECONNREFUSED) }
	if last.cause != failsChecks || isUnconnected(last.failure) || !slices.ContainsFunc(absent, refuses) {
		return ""
	}
	return " If it is only overloaded, start the backends that refuse connections."
}

// allFull returns a problem if each backend that gets clients is full.
func (v *survey) allFull() []problem.Problem {
	if v.full == nil || len(v.full)+len(v.waiting) < len(v.working) {
		return nil
	}
	p := problem.BackendsFull.With(problem.Listener{Listener: v.cfg.Name, Address: v.cfg.Listen.Addr(), To: v.cfg.To.Name, Detail: joinReasons(v.full)})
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
func (v *survey) manner() string {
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

// unresolvedBackends returns by the name of a backend why its latest lookup has failed.
func (s *service) unresolvedBackends(cfg *config.Proxy) map[string]failedLookup {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]failedLookup{}
	for _, b := range cfg.Backends {
		if lookup, hasFailed := s.unresolved[b.Host]; hasFailed {
			all[b.HostPort()] = lookup
		}
	}
	return all
}

// repairOf returns what to do about a backend that has failed.
func repairOf(b *Backend, state State) string {
	switch asked := b.elsewhere(state.failure); {
	case state.Status == "skipped":
		return fmt.Sprintf("Correct backends, to or listen of this listener in the file, and reload: the backend %v needs another address or port than the listener.", b.Addr)
	case check.CannotRun(state.failure):
		return "Repair the check of this listener: a program that it needs cannot run. The backends may work."
	case asked.IsValid() && (asked.Addr() != b.Addr.Addr() || !isUnanswered(state.failure)):
		return fmt.Sprintf("Repair what should answer at %v, or correct the check of this listener and reload: it asks there for the backend %v.", asked, b.Addr)
	case state.Refuses:
		return fmt.Sprintf("Start the backend %v: it refuses connections. If it runs, see whether it listens at that address, compare its port with the one in the file, and look for a firewall that rejects them.", b.Addr)
	case errors.Is(state.failure, check.ErrNotReady):
		return fmt.Sprintf("Wait for the backend %v: it says that it is not ready. If that lasts, see in its log what it does.", b.Addr)
	case hasOtherRole(state.failure):
		return fmt.Sprintf("Find out which server should have the role that the check expects, and give it that role. The backend %v answers, and has the other one.", b.Addr)
	case isUnanswered(state.failure):
		return fmt.Sprintf("Find out why no answer comes from the backend %v. %s", b.Addr, problem.TraceSilence(b.Addr.Addr().String()))
	case state.Status == "unhealthy" && checkMayBeWrong(state.failure):
		return fmt.Sprintf("Repair the backend %v, or correct the check of this listener and reload: "+
			"a wrong path, password or token also fails on a backend that works.", b.Addr)
	}
	return fmt.Sprintf("Repair the backend %v, or the firewall on the way to it.", b.Addr)
}

// rejectsCheck reports whether a backend accepts connections at its own port, and fails the check there.
func (b *Backend) rejectsCheck(state State) bool {
	return state.Status == "unhealthy" && checkMayBeWrong(state.failure) && !b.elsewhere(state.failure).IsValid()
}

// hasOtherRole reports whether a check has found a replica in place of a primary, or the reverse. That is no fault of the backend.
func hasOtherRole(err error) bool {
	return errors.Is(err, check.ErrReplica) || errors.Is(err, check.ErrPrimary)
}

// isUnanswered reports whether a connection or a check has timed out, or found no way. That does not tell which end is at fault.
func isUnanswered(err error) bool {
	silences := []error{context.DeadlineExceeded, os.ErrDeadlineExceeded, syscall.ETIMEDOUT, syscall.EHOSTUNREACH, syscall.EHOSTDOWN}
	return slices.ContainsFunc(silences, func(silence error) bool { return errors.Is(err, silence) })
}

// checkMayBeWrong reports whether a check has failed for another reason than the network, a timeout or a full backend.
func checkMayBeWrong(err error) bool {
	return err != nil && !problem.IsOfNetwork(err) && !errors.Is(err, check.ErrUnknown)
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}
