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

// Status changes nothing. It notes what Tend has to do.
func (c *controller) Status(ctx context.Context) (program.Answer, error) {
	begin := sinceBoot()
	var v view
	s, err := c.settings(ctx)
	if err == nil {
		err = c.with(ctx, s, func(x *session) (err error) {
			if v, err = x.look(); err == nil && v.Primary {
				err = x.tryWrite(&v)
			}
			return err
		})
	}
	switch {
	case err == nil:
		c.due.Store(choresOf(s, v, time.Now()))
		v.Unready = c.unready(s, v)
		return v.Answer, nil
	case is(err, noPrimary): // it has started with a setting that keeps the look out
		c.due.Store(&chores{commands: ownSettings(requirements)})
	default:
		c.due.Store(nil)
	}
	return c.explain(ctx, s, begin, err)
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

// tryWrite notes whether a primary refuses writes for lack of memory, or because it cannot save. The write is never carried out, and its
// offset is wrong anyway.
func (x *session) tryWrite(v *view) error {
	replies, err := x.ask(command{"MULTI"}, command{"SETRANGE", placeKey, "-1", ""}, command{"DISCARD"})
	for _, r := range replies {
		if v.full = v.full || is(r.err, outOfMemory); is(r.err, cannotSave) {
			v.Fault = "Redis cannot save its data, and refuses writes (MISCONF): its log has the reason"
		}
	}
	return err
}

// unready returns why a takeover by this host would fail, "" if nothing speaks against it.
func (c *controller) unready(s settings, v view) string {
	if err := c.unwritten.Load(); err != nil && *err != nil && !s.startsAsReplica {
		return (*err).Error()
	}
	if v.refused != nil {
		return fmt.Sprintf("%v. A takeover needs that command: allow it in %s, and restart Redis", v.refused, c.config)
	}
	if mistake := c.mistake(v.unmet); mistake != "" {
		return mistake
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
