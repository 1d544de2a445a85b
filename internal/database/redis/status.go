package redis

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
	"murakumo/internal/database/program"
)

// Status is part of [program.Controller]. It changes nothing in the server, and records what
// Reconcile has to do.
func (c *controller) Status(ctx context.Context) (program.Answer, error) {
	begin := sinceBoot()
	var state serverState
	s, err := c.config.read(ctx)
	if err == nil {
		state, err = c.pollAndProbe(ctx, s)
	}
	c.port.record(state)
	if err := c.port.err(); err != nil {
		c.pending.due.Store(nil)
		return program.Answer{Facts: program.Facts{Unready: problem.FaultsIn(err)}}, program.Down{Err: err}
	}
	switch {
	case err == nil:
		c.down.faults.Store(nil)
		c.down.runs.record(state.pid)
		c.unit.starts.forget()
		c.pending.due.Store(c.pending.withRewrite(dueUpdates(s, state, time.Now()), state))
		state.Unready = c.unreadyFaults(s, state)
		state.WriteStamp = c.writes.after(state)
		c.problems.Replace(slices.Concat(evictionProblems(c.alias, state), announceProblems(c.alias, c.server.self, state), unappliedProblems(c.alias, state)))
		return state.Answer, nil
	case isRefusal(err, noPrimary): // the server has started with a setting that blocks the poll
		c.pending.due.Store(&updates{commands: setManaged(requirements)})
	case errors.Is(err, errNotListening) && c.inDaemon:
		c.pending.due.Store(&updates{down: isStopped})
	case err == errLoading && c.inDaemon:
		c.pending.due.Store(&updates{down: isStarting})
	default:
		c.pending.due.Store(nil)
	}
	return c.explainFailure(ctx, s, begin, err)
}

// pollAndProbe polls the server, and finds out whether it accepts writes, or would as the primary.
func (c *controller) pollAndProbe(ctx context.Context, s settings) (state serverState, err error) {
	err = c.server.withSession(ctx, s, func(conn *session) (err error) {
		state, err = conn.poll()
		switch {
		case err != nil:
			return err
		case state.Primary:
			return c.server.detectPause(ctx, s, func() error { return c.probeWrite(conn, &state) })
		}
		return conn.predictWrite(&state)
	})
	return state, err
}

// explainFailure returns what is known about the server after a failed poll. begin is when the poll
// began, as the time since the boot.
func (c *controller) explainFailure(
	ctx context.Context, s settings, begin time.Duration, err error,
) (a program.Answer, _ error) {
	switch {
	case err == errWritesPaused: // for clients that write, it hangs
		a.Unready = writesPaused.With(problem.None{})
		return a, a.Unready.Wrap(database.ErrHung)
	case errors.Is(ctx.Err(), context.DeadlineExceeded) && s.port != 0:
		return a, c.explainHang(s)
	case ctx.Err() != nil:
		return a, err
	case errors.Is(err, errNotListening), err == errClosed, err == errLoading:
		a.Unready = c.down.faultsAfter(err)
		if notRunning.In(a.Unready) || noConnection.In(a.Unready) {
			a.Unready = problem.FirstOf(c.unit.starts.lastFaults(), a.Unready)
		}
		down := program.Down{Err: err, Ended: errors.Is(err, errNotListening), Presence: database.Present}
		if err != errLoading {
			down.Presence = c.down.presence()
		}
		return a, down
	case isRefusal(err, tooManyClients):
		a.Busy = fault.TooManyClients.With(fault.Limit{Product: "Redis", Setting: "maxclients"})
		if p, err := c.server.process(s); err == nil {
			defer p.Release()
			a.Uptime = max(begin-p.started, time.Millisecond)
		}
		return a, a.Busy.Err()
	case isRefusal(err, runsScript):
		a.Unready = scriptRuns.With(problem.None{})
		return a, a.Unready.Wrap(database.ErrHung)
	case isRefusal(err, wrongPassword, wrongPassword5, noLogin):
		r, _ := errors.AsType[refusal](err)
		a.Unready = fault.LoginRefused.With(fault.Login{
			Error: fmt.Sprintf("Redis refuses the password in %s: %s", c.config.path, r.code),
			How:   "write the present password into " + c.config.path + ". If that is right, see whether the user is switched off",
		})
		if s.includeErr != nil {
			a.Unready = slices.Concat(a.Unready, includeSkipped.With(problem.Failure{Error: s.includeErr}))
		}
	default:
		a.Unready = fault.Of(err)
	}
	return a, a.Unready.Err()
}

// explainHang returns the error for a server that has not responded to a poll.
func (c *controller) explainHang(s settings) error {
	p, err := c.server.process(s)
	if err != nil {
		return fmt.Errorf("%w, and cannot be killed: %w", errNoResponse, err)
	}
	defer p.Release()
	return hangs.With(serverProcess{PID: p.Pid}).Wrap(database.ErrHung)
}

// probeWrite records why a primary refuses writes. The write never runs, and its offset is invalid
// anyway.
func (c *controller) probeWrite(conn *session, state *serverState) error {
	replies, err := conn.query(command{"MULTI"}, command{"SETRANGE", offsetKey, "-1", ""}, command{"DISCARD"})
	for i, r := range replies {
		switch {
		case isRefusal(r.err, outOfMemory):
			state.NoWrites = state.memoryFault(refusesNow)
			state.Unready = state.NoWrites
		case isRefusal(r.err, cannotSave):
			state.NoWrites = saveFails.With(refusesNow)
			state.Fault = state.NoWrites
		case isRefusal(r.err, noReplicas) && !c.synchronous(): // otherwise the sync group shows that replicas are missing
			state.NoWrites = tooFewReplicas.With(problem.None{})
		case isRefusal(r.err, noPermission) && i == 1:
			state.NoWrites = userMayNotWrite.With(problem.None{})
			state.NoWrites[0].Clients = problem.SomeClients // others may have users of their own
		}
	}
	return err
}

// predictWrite records why a replica would refuse writes as the primary. A replica refuses each
// write, so a probe would show nothing. min-replicas-to-write does not matter: a promotion sets it.
func (conn *session) predictWrite(state *serverState) error {
	replies, err := conn.query(
		command{"INFO", "memory"},
		command{"CONFIG", "GET", "stop-writes-on-bgsave-error"},
		command{"CONFIG", "GET", "save"},
		listPrimary,
	)
	if err != nil {
		return err
	}
	stopsOnFailedSave := replies[1].text == "yes" && replies[2].text != ""
	p := state.persistence
	switch {
	case p.saveFailed && stopsOnFailedSave, p.aofFailed && p.appendOnly:
		state.Unready = saveFails.With(wouldRefuse)
	case isMemoryFull(replies[0].text):
		state.Unready = state.memoryFault(wouldRefuse)
	case blockedPrimary.MatchString(replies[3].text):
		state.Unready = writesPaused.With(problem.None{})
	}
	return nil
}

// isMemoryFull reports whether the response to INFO memory shows a server that is above its limit
// and may evict nothing.
func isMemoryFull(info string) bool {
	used, _ := parseNumber(firstField(info, "used_memory"))
	buffers, _ := parseNumber(firstField(info, "mem_not_counted_for_evict"))
	limit, _ := parseNumber(firstField(info, "maxmemory"))
	return limit > 0 && used > limit+buffers && firstField(info, "maxmemory_policy") == "noeviction"
}

// isMostlyBuffers reports whether the response to INFO memory shows that clients use more than half
// of the memory in use. A MONITOR that nobody reads does that, however few keys there are.
func isMostlyBuffers(info string) bool {
	used, _ := parseNumber(firstField(info, "used_memory"))
	clients, _ := parseNumber(firstField(info, "mem_clients_normal"))
	return clients > used/2
}

// memoryFault returns the fault of a server whose memory is full.
func (s *serverState) memoryFault(how writeRefusal) problem.Faults {
	full := fullMemory{Refuses: how.Refuses}
	if s.buffering {
		full.Content = ", mostly with the buffers of clients"
	}
	return memoryFull.With(full)
}

// unreadyFaults returns the first reason why a takeover by this host would fail, or nil.
func (c *controller) unreadyFaults(s settings, state serverState) problem.Faults {
	if err := c.pending.lastConfigErr(); err != nil && !s.startsAsReplica {
		return fault.Of(err)
	}
	if state.refused != nil {
		return commandRefused.With(fileError{File: c.config.path, Error: state.refused})
	}
	if wrong := wrongSetting(state.unmet, c.config.path); wrong.Any() {
		return wrong
	}
	if wrong := c.wrongBind(state.bind); wrong.Any() {
		all := slices.Concat(c.missingPassword(s), wrong) // the remedies in the order that is safe
		all[0].Clients = wrong[0].Clients                 // reports read the harm from the first fault
		return all
	}
	if state.Unready.Any() { // see probeWrite and predictWrite
		return state.Unready
	}
	if err := c.server.checkKill(s, state.pid); err != nil {
		return problem.FirstOf(problem.FaultsIn(err), notKillable.With(problem.Failure{Error: err}))
	}
	return nil
}

// missingPassword returns a fault if the configuration has no password. That alone is allowed, so it only
// explains other faults.
func (c *controller) missingPassword(s settings) problem.Faults {
	if s.password != "" || s.user != "" || s.includeErr != nil {
		return nil
	}
	return noPassword.With(namedFile{File: c.config.path})
}

// wrongBind returns a fault if the server does not listen at a virtual IP.
func (c *controller) wrongBind(bind []string) problem.Faults {
	var vips []netip.Addr
	if c.vips != nil {
		vips = c.vips()
	}
	unbound := slices.DeleteFunc(slices.Clone(vips), func(vip netip.Addr) bool { return listensAt(bind, vip) })
	if len(unbound) == 0 {
		return nil
	}
	wildcard := "0.0.0.0"
	if slices.ContainsFunc(vips, netip.Addr.Is6) {
		wildcard += " ::"
	}
	found := vipNotBound.With(binding{VIP: unbound[0], Wanted: wildcard, File: c.config.path})
	// A server that got an address by name while its host had it does listen there.
	switch closed := slices.DeleteFunc(unbound, func(vip netip.Addr) bool { return isNamedIn(bind, vip) }); len(closed) {
	case 0:
	case len(vips):
		found[0].Clients = problem.AllClients
	default:
		found[0].Clients = problem.SomeClients
	}
	return found
}

func isNamedIn(bind []string, vip netip.Addr) bool {
	return slices.ContainsFunc(bind, func(word string) bool { return parseAddress(strings.TrimPrefix(word, "-")) == vip })
}

// listensAt reports whether clients can connect at a virtual IP. Redis skips an address that its
// host does not have yet, unless the kernel allows binding it.
func listensAt(bind []string, vip netip.Addr) bool {
	wildcards, family := []string{"*", "0.0.0.0"}, "ipv4"
	if vip.Is6() {
		wildcards, family = []string{"::*", "::"}, "ipv6"
	}
	return len(bind) == 0 || slices.ContainsFunc(bind, func(word string) bool {
		word = strings.TrimPrefix(word, "-")
		if parseAddress(word) != vip {
			return slices.Contains(wildcards, word)
		}
		nonlocalBind, _ := os.ReadFile("/proc/sys/net/" + family + "/ip_nonlocal_bind")
		return string(nonlocalBind) == "1\n"
	})
}
