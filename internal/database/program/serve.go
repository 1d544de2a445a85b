package program

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strings"
)

// Serve handles one call of a daemon as a program does, and returns what to print. env looks up a
// variable, as os.LookupEnv does.
func Serve(
	ctx context.Context, newController func(Options) Controller, env func(string) (string, bool), args []string,
) (string, error) {
	var o Options
	address, _ := env(envAddress)
	o.Self, _ = netip.ParseAddr(address) // a person who tries a call sets no variables
	vips, _ := env(envVIPs)
	o.VIPs = func() []netip.Addr { return parseAddresses(vips) }
	h := handler{controller: newController(o)}

	switch call := strings.Join(args, " "); {
	case call == "status":
		return h.status(ctx)
	case call == "halt":
		return h.halt(ctx)
	case call == "demote planned", call == "demote now":
		return "", h.controller.Demote(ctx, DemoteMode(args[1]))
	case len(args) == 2 && args[0] == "follow":
		return "", h.follow(ctx, args[1])
	case len(args) >= 2 && args[0] == "promote":
		return "", h.promote(ctx, args[1], args[2:])
	case len(args) >= 2 && args[0] == "confirm":
		return "", h.confirm(ctx, args[1:])
	default:
		return "", fmt.Errorf(
			"unknown call %q: expected status, halt, follow, promote, confirm or demote, with their arguments", call)
	}
}

// parseAddresses returns the valid addresses among the words of a text.
func parseAddresses(text string) (all []netip.Addr) {
	for word := range strings.FieldsSeq(text) {
		if a, err := netip.ParseAddr(word); err == nil {
			all = append(all, a)
		}
	}
	return all
}

// handler parses the arguments of a call for a controller, and formats the answer.
type handler struct {
	controller Controller
}

func (h handler) status(ctx context.Context) (string, error) {
	a, err := h.controller.Status(ctx)
	if b, ok := h.controller.(Builtin); ok {
		wasDue := b.Reconcile(ctx) // a program has no call for that
		if wasDue {
			a, err = h.controller.Status(ctx)
		}
	}
	if err == nil {
		return a.statusLines() + a.Facts.lines(), nil
	}
	if facts := a.Facts.lines(); facts != "" {
		return facts, nil
	}
	return "", err
}

func (h handler) halt(ctx context.Context) (string, error) {
	a, err := h.controller.Halt(ctx)
	if err != nil {
		return "", err
	}
	return a.position() + "\n" + a.Facts.lines(), nil
}

func (h handler) follow(ctx context.Context, address string) error {
	primary, err := netip.ParseAddr(address)
	if err != nil {
		return err
	}
	return h.controller.Follow(ctx, primary)
}

func (h handler) promote(ctx context.Context, timeline string, syncArgs []string) error {
	t, err := ParseTimeline(timeline)
	var replicas *SyncReplicas
	if err == nil && len(syncArgs) > 0 {
		replicas, err = parseSyncReplicas(syncArgs)
	}
	if err != nil {
		return err
	}
	return h.controller.Promote(ctx, t, replicas)
}

func (h handler) confirm(ctx context.Context, syncArgs []string) error {
	replicas, err := parseSyncReplicas(syncArgs)
	if err != nil {
		return err
	}
	return h.controller.SetSyncReplicas(ctx, *replicas)
}

// position returns TIMELINE PLACE.
func (a Answer) position() string {
	return fmt.Sprintf("%s %d", cmp.Or(a.Missing, a.Timeline.String()), a.Offset)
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
		text += fmt.Sprintf("%v %d\n", r.Host, r.Offset)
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
	add("run", f.RunID)
	add("data", f.HistoryID)
	add("waits", strings.Join(f.Sync.words(), " "))
	add("fault", f.Fault.String())
	add("unready", f.Unready.String())
	add("busy", f.Busy.String())
	if !f.LastWriteAt.IsZero() {
		add("newest", fmt.Sprint(f.LastWriteAt.Unix()))
	}
	if f.Uptime > 0 {
		add("uptime", fmt.Sprintf("%.3f", f.Uptime.Seconds()))
	}
	return text
}
