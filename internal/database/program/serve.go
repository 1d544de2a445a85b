package program

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strings"
)

// Serve answers one call of a daemon as a program does, and returns what to print. env looks a variable up, as os.LookupEnv does.
//
// The daemon can be that of an earlier release, which refuses lines that it does not know. The first one with programs knows no
// facts, and is the only one that does not set MURAKUMO_VIP. The next one knows those that are printed here, and no further one.
func Serve(ctx context.Context, controller func(Options) Controller, env func(string) (string, bool), args []string) (string, error) {
	var o Options
	address, _ := env(envAddress)
	o.Self, _ = netip.ParseAddr(address) // a person who tries a call sets nothing
	vips, knowsFacts := env(envVIPs)
	o.VIPs = func() (all []netip.Addr) {
		for word := range strings.FieldsSeq(vips) {
			if a, err := netip.ParseAddr(word); err == nil {
				all = append(all, a)
			}
		}
		return all
	}
	c := controller(o)
	facts := func(a Answer) string {
		if !knowsFacts {
			return ""
		}
		return a.Facts.lines()
	}
	switch call := strings.Join(args, " "); {
	case call == "status":
		a, err := c.Status(ctx)
		if b, ok := c.(Builtin); ok && b.Tend(ctx) { // a program has no call for that
			a, err = c.Status(ctx)
		}
		if err == nil {
			return a.statusLines() + facts(a), nil
		}
		if only := facts(a); only != "" {
			return only, nil
		}
		return "", err
	case call == "halt":
		a, err := c.Halt(ctx)
		if err != nil {
			return "", err
		}
		return a.position() + "\n" + facts(a), nil
	case call == "demote planned", call == "demote now":
		return "", c.Demote(ctx, args[1] == "planned")
	case len(args) == 2 && args[0] == "follow":
		primary, err := netip.ParseAddr(args[1])
		if err != nil {
			return "", err
		}
		return "", c.Follow(ctx, primary)
	case len(args) >= 2 && args[0] == "promote":
		t, err := ParseTimeline(args[1])
		var w *Waits
		if err == nil && len(args) > 2 {
			w, err = parseWaits(args[2:])
		}
		if err != nil {
			return "", err
		}
		return "", c.Promote(ctx, t, w)
	case len(args) >= 2 && args[0] == "confirm":
		w, err := parseWaits(args[1:])
		if err != nil {
			return "", err
		}
		return "", c.Confirm(ctx, *w)
	default:
		return "", fmt.Errorf("unknown call %q: expected status, halt, follow, promote, confirm or demote, with their arguments", call)
	}
}

// position returns TIMELINE PLACE.
func (a Answer) position() string {
	return fmt.Sprintf("%s %d", cmp.Or(a.Bare, a.Timeline.String()), a.Place)
}

// statusLines returns the answer to status without its facts.
func (a Answer) statusLines() string {
	switch {
	case !a.Primary && a.Source.IsValid():
		return fmt.Sprintf("replica %s %v\n", a.position(), a.Source)
	case !a.Primary:
		return fmt.Sprintf("replica %s\n", a.position())
	}
	text := fmt.Sprintf("primary %s\n", a.position())
	for _, r := range a.Replicas {
		text += fmt.Sprintf("%v %d\n", r.Host, r.Place)
	}
	return text
}

// lines returns what parseFacts reads.
func (f Facts) lines() (text string) {
	add := func(name, value string) {
		if value != "" {
			text += name + " " + strings.Join(strings.Fields(value), " ") + "\n"
		}
	}
	add("run", f.Run)
	add("data", f.Data)
	add("waits", strings.Join(f.Waits.words(), " "))
	add("fault", f.Fault)
	add("unready", f.Unready)
	add("busy", f.Busy)
	if !f.Newest.IsZero() {
		add("newest", fmt.Sprint(f.Newest.Unix()))
	}
	if f.Uptime > 0 {
		add("uptime", fmt.Sprintf("%.3f", f.Uptime.Seconds()))
	}
	return text
}
