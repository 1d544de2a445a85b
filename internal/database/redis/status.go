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
	switch {
	case err == nil:
		c.pending.due.Store(dueUpdates(s, state, time.Now()))
		state.Unready = c.unreadyReason(s, state)
		return state.Answer, nil
	case isRefusal(err, noPrimary): // the server has started with a setting that blocks the poll
		c.pending.due.Store(&updates{commands: setManaged(requirements)})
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
			return c.probeWrite(conn, &state)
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
	case ctx.Err() != nil:
		return a, err
	case errors.Is(err, errNotListening), err == errClosed, err == errLoading:
		return a, program.Down{Err: err}
	case isRefusal(err, tooManyClients):
		a.Busy = "Redis accepts no further connection: raise maxclients, or end clients that leave theirs open"
		if p, err := c.server.process(s); err == nil {
			defer p.Release()
			a.Uptime = max(begin-p.started, time.Millisecond)
		}
		return a, errors.New(a.Busy)
	case isRefusal(err, runsScript):
		a.Unready = "Redis runs a script or function that takes long, and serves no client (BUSY): " +
			"end it with SCRIPT KILL or FUNCTION KILL"
	case isRefusal(err, wrongPassword, wrongPassword5, noLogin):
		r, _ := errors.AsType[refusal](err)
		a.Unready = fmt.Sprintf("Redis refuses the password in %s, so write the present one there: %s",
			c.config.path, r.code)
		if s.includeErr != nil {
			a.Unready += fmt.Sprintf(". An included file was left out: %v", s.includeErr)
		}
	default:
		a.Unready = err.Error()
	}
	return a, errors.New(a.Unready)
}

// The reasons why a server refuses writes, or would as the primary.
const (
	reasonFull       = "Redis refuses writes, because its memory is full: raise maxmemory, or delete keys"
	reasonCannotSave = "Redis cannot save its data, and refuses writes (MISCONF): its log has the reason"
	reasonNoReplicas = "Redis has fewer replicas than min-replicas-to-write (NOREPLICAS): " +
		"start them, or lower that setting"
	reasonWouldBeFull = "Redis would refuse writes as the primary, because its memory is full: " +
		"raise maxmemory, or delete keys"
	reasonWouldNotSave = "Redis cannot save its data, and would refuse writes as the primary (MISCONF): " +
		"correct what its log names, and run redis-cli BGSAVE"
)

// probeWrite records why a primary refuses writes. The write never runs, and its offset is invalid
// anyway.
func (c *controller) probeWrite(conn *session, state *serverState) error {
	replies, err := conn.query(command{"MULTI"}, command{"SETRANGE", offsetKey, "-1", ""}, command{"DISCARD"})
	for _, r := range replies {
		switch {
		case isRefusal(r.err, outOfMemory):
			state.NoWrites = reasonFull
			state.Unready = reasonFull
		case isRefusal(r.err, cannotSave):
			state.NoWrites = reasonCannotSave
			state.Fault = reasonCannotSave
		case isRefusal(r.err, noReplicas) && !c.synchronous: // otherwise the sync group shows that replicas are missing
			state.NoWrites = reasonNoReplicas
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
	)
	if err != nil {
		return err
	}
	stopsOnFailedSave := replies[1].text == "yes" && replies[2].text != ""
	p := state.persistence
	switch {
	case p.saveFailed && stopsOnFailedSave, p.aofFailed && p.appendOnly:
		state.Unready = reasonWouldNotSave
	case isMemoryFull(replies[0].text):
		state.Unready = reasonWouldBeFull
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

// unreadyReason returns the first reason why a takeover by this host would fail, or "".
func (c *controller) unreadyReason(s settings, state serverState) string {
	if err := c.pending.lastConfigErr(); err != nil && !s.startsAsReplica {
		return err.Error()
	}
	if state.refused != nil {
		return fmt.Sprintf("%v. A takeover needs that command: allow it in %s, and restart Redis",
			state.refused, c.config.path)
	}
	if mistake := settingMistake(state.unmet, c.config.path); mistake != "" {
		return mistake
	}
	if mistake := c.bindMistake(state.bind); mistake != "" {
		return mistake
	}
	if state.Unready != "" { // see probeWrite and predictWrite
		return state.Unready
	}
	if err := c.server.checkKill(s, state.pid); err != nil {
		return fmt.Sprintf("Murakumo would not kill a Redis server that hangs: %v", err)
	}
	return ""
}

// bindMistake returns what an operator has to do if the server does not listen at a virtual IP, or "".
func (c *controller) bindMistake(bind []string) string {
	var vips []netip.Addr
	if c.vips != nil {
		vips = c.vips()
	}
	i := slices.IndexFunc(vips, func(vip netip.Addr) bool { return !listensAt(bind, vip) })
	if i < 0 {
		return ""
	}
	wildcard := "0.0.0.0"
	if slices.ContainsFunc(vips, netip.Addr.Is6) {
		wildcard += " ::"
	}
	return fmt.Sprintf("Redis does not listen at %v, where clients connect: "+
		"write \"bind %s\" into %s, and restart Redis", vips[i], wildcard, c.config.path)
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
