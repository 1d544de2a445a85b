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

func (c *controller) Status(ctx context.Context) (program.Answer, error) {
	begin := sinceBoot()
	s, err := c.settings(ctx)
	if err != nil {
		return c.explain(ctx, s, begin, err)
	}
	var v view
	err = c.with(ctx, s, func(x *session) (err error) {
		if v, err = x.look(); err != nil || !v.Primary {
			return err
		}
		if v.full, err = x.isFull(); err == nil && v.Bare == "" {
			v.Fault, err = x.keep(v, time.Now())
		}
		return err
	})
	if err != nil {
		return c.explain(ctx, s, begin, err)
	}
	v.Unready = c.unready(s, v)
	if v.Bare == "" && !s.startsAsReplica { // somebody has written another configuration, perhaps with CONFIG REWRITE
		if _, err := c.startAsReplica(ctx); err != nil {
			v.Unready = err.Error()
		}
	}
	return v.Answer, nil
}

// explain returns what is known about a server that a look did not show. The look began at this time since the boot.
func (c *controller) explain(ctx context.Context, s settings, begin time.Duration, err error) (a program.Answer, _ error) {
	switch {
	case ctx.Err() != nil:
		return a, err
	case errors.Is(err, errNotListening), err == errClosed, err == errLoading:
		return a, program.Down{Err: err}
	case is(err, tooManyClients):
		a.Busy = "Redis accepts no further connection: raise maxclients, or end clients that leave theirs open"
		if p, err := c.process(s); err == nil {
			defer p.Release()
			a.Uptime = max(begin-p.started, time.Millisecond)
		}
		return a, errors.New(a.Busy)
	case is(err, runsScript):
		a.Unready = "Redis runs a script or function that takes long, and serves no client (BUSY): end it with SCRIPT KILL or FUNCTION KILL"
	case is(err, wrongPassword, wrongPassword5, noLogin):
		r, _ := errors.AsType[refusal](err)
		a.Unready = fmt.Sprintf("Redis refuses the password in %s, so write the present one there: %s", c.config, r.code)
		if s.skipped != nil {
			a.Unready += fmt.Sprintf(". An included file was left out: %v", s.skipped)
		}
	default:
		a.Unready = err.Error()
	}
	return a, errors.New(a.Unready)
}

// isFull reports whether a primary refuses writes for lack of memory. The write is never carried out, and its offset is wrong anyway.
func (x *session) isFull() (bool, error) {
	replies, err := x.ask(command{"MULTI"}, command{"SETRANGE", placeKey, "-1", ""}, command{"DISCARD"})
	return slices.ContainsFunc(replies, func(r reply) bool { return is(r.err, outOfMemory) }), err
}

// keepAfter is how many bytes clients write before the place is stored again. Storing it takes fewer, so an idle server stays idle.
const keepAfter = 200

// keep writes the place and the time into the data from time to time. A server finds them there after a start. It returns why the
// server cannot write.
func (x *session) keep(v view, now time.Time) (fault string, err error) {
	pause := 10 * time.Second
	if v.appendOnly {
		pause = time.Second
	}
	due := v.Place >= v.saved+keepAfter && now.Sub(v.Newest).Abs() >= pause
	if !due && v.saved <= v.Place && !v.saveFailed { // a higher place is a client's
		return "", nil
	}
	err = x.all(command{"MSET", placeKey, fmt.Sprint(v.Place), timeKey, fmt.Sprint(now.Unix())})
	if is(err, cannotSave) {
		return "Redis cannot save its data, and refuses writes (MISCONF): its log has the reason", nil
	}
	if _, refused := errors.AsType[refusal](err); refused { // it lacks replicas or memory, which the look shows
		return "", nil
	}
	return "", err
}

// unready returns why a takeover by this host would fail, "" if nothing speaks against it.
func (c *controller) unready(s settings, v view) string {
	if v.refused != nil {
		return fmt.Sprintf("%v. A takeover needs that command: allow it in %s, and restart Redis", v.refused, c.config)
	}
	var vips []netip.Addr
	if c.vips != nil {
		vips = c.vips()
	}
	if i := slices.IndexFunc(vips, func(a netip.Addr) bool { return !listens(v.bind, a) }); i >= 0 {
		wildcard := "0.0.0.0"
		if slices.ContainsFunc(vips, netip.Addr.Is6) {
			wildcard += " ::"
		}
		return fmt.Sprintf("Redis does not listen at %v, where clients connect: write \"bind %s\" into %s, and restart Redis", vips[i], wildcard, c.config)
	}
	if v.full {
		return "Redis refuses writes, because its memory is full: raise maxmemory, or delete keys"
	}
	if err := c.checkKill(s, v.pid); err != nil {
		return fmt.Sprintf("Murakumo would not kill a Redis server that hangs: %v", err)
	}
	return ""
}

// listens reports whether clients get in at a virtual IP. Redis leaves out one that its host does not have yet, unless the kernel allows that.
func listens(bind []string, vip netip.Addr) bool {
	wildcards, family := []string{"*", "0.0.0.0"}, "ipv4"
	if vip.Is6() {
		wildcards, family = []string{"::*", "::"}, "ipv6"
	}
	return len(bind) == 0 || slices.ContainsFunc(bind, func(word string) bool {
		word = strings.TrimPrefix(word, "-")
		if address(word) != vip {
			return slices.Contains(wildcards, word)
		}
		early, _ := os.ReadFile("/proc/sys/net/" + family + "/ip_nonlocal_bind")
		return string(early) == "1\n"
	})
}
