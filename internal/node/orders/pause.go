package orders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
	"murakumo/internal/report/why"
)

// This file pauses a database, or units. Each host of the service stores its own pause, and learns none from others. So a pause needs all of them, and a host
// that was away at its end pauses nobody else.

// calmPatience is how long a pause waits for the calls that daemons had begun on their servers. Each one takes 30 s at most.
const calmPatience = 35 * time.Second

// longTakeover is the value of work.Long during a takeover.
const longTakeover = "a takeover"

// work is what a host does to the server of a database, or to its units.
type work struct {
	Database bool `json:"database"` // it has one
	// Units reports that it has units.
	Units bool `json:"units,omitempty"`
	// Long is what a pause must not cut in two, such as "a copy". Busy reports that any call may run.
	Long string `json:"long,omitempty"`
	Busy bool   `json:"busy,omitempty"`
	// Hosts are the data hosts that the arbiter knows.
	Hosts []netip.Addr `json:"hosts,omitempty"`
}

func (c *Holds) handleWork(ctx context.Context, _ netip.Addr, alias string) *work {
	db := c.LocalDatabases.Get(alias)
	if db == nil {
		return c.workOnUnits(ctx, alias)
	}
	w := workOf(db.Present())
	w.Hosts = db.DataHosts()
	return &w
}

func (c *Holds) workOnUnits(ctx context.Context, alias string) *work {
	var w work
	w.Units, w.Busy = c.Units.WorkOnUnits(ctx, alias)
	own, _ := c.Names.Service(alias).Candidate(c.View().Self())
	if w.Units && (own.Role == roster.Starting || own.Role == roster.Stopping) {
		w.Long = longTakeover
	}
	return &w
}

func workOf(s rules.State) work {
	w := work{Database: true, Busy: s.Task.Kind != rules.NoTask || !s.Process.IdleInPause}
	switch {
	case s.Phase == rules.TakingOver, s.Phase == rules.Leaving:
		w.Long = longTakeover
	case s.Task.Kind == rules.Copying:
		w.Long = "a copy"
	case s.Task.Kind == rules.Repairing:
		w.Long = "a repair"
	}
	return w
}

// works asks hosts for their work. One that does not answer is missing in the result.
func (c *Holds) works(ctx context.Context, alias string, nodes []roster.Candidate) map[netip.Addr]*work {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	var hosts []netip.Addr
	for _, n := range nodes {
		hosts = append(hosts, n.Address)
	}
	return workRequest.AskAll(ctx, c.Peers, hosts, alias)
}

// refusePause returns why an alias cannot be paused, nil if it can. nodes publish it, and removed ones are no longer in the cluster.
func refusePause(alias string, nodes []roster.Candidate, works map[netip.Addr]*work, removed func(netip.Addr) bool) error {
	const away = "%s does not answer, and would start or change its server when it returns. Start its daemon, or if it is lost for good, remove it: mrkmctl delete-node %s. If it stays off during the pause, add --force"
	for _, n := range nodes {
		if w := works[n.Address]; w != nil && !w.Database && !w.Units {
			return fmt.Errorf("it has no database on %s, and no units that the daemon there can pause. To keep the service where it is: mrkmctl freeze %s", n.Label(), alias)
		}
	}
	for _, n := range nodes {
		w := works[n.Address]
		switch {
		case w == nil:
			return fmt.Errorf(away, n.Label(), n.Address)
		case w.Long == longTakeover:
			return fmt.Errorf("%s is under way on %s. Try again when that has ended: mrkmctl why %s. If it cannot succeed, add --force", w.Long, n.Label(), alias)
		case w.Long != "":
			return fmt.Errorf("%s is under way on %s. Try again when that has ended: mrkmctl why %s", w.Long, n.Label(), alias)
		}
		for _, h := range w.Hosts { // after a power cut of all hosts, no table has one that is not back
			if _, answered := works[h]; !answered && !removed(h) {
				return fmt.Errorf(away, h, h)
			}
		}
	}
	return nil
}

// pause makes all hosts of a service leave their servers or units alone, and returns when they do.
func (c *Holds) pause(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	nodes := c.Names.DataNodes(o.Alias)
	if len(nodes) == 0 {
		return nil, c.Names.UnknownAlias(o.Alias)
	}
	var dead []roster.Candidate
	isExcused := c.Names.IsRemoved
	if o.Force {
		isExcused = func(h netip.Addr) bool { return !roster.HostOf(c.View(), h, nil).IsAlive() }
		dead = slices.DeleteFunc(slices.Clone(nodes), roster.Candidate.IsAlive)
		nodes = slices.DeleteFunc(nodes, func(n roster.Candidate) bool { return !n.IsAlive() })
	}
	works := c.works(ctx, o.Alias, nodes)
	for _, w := range works {
		if o.Force && w != nil && w.Long == longTakeover { // it may wait for the dead hosts for ever, and the pause ends it
			w.Long = ""
		}
	}
	if err := refusePause(o.Alias, nodes, works, isExcused); err != nil {
		return nil, control.Errorf(control.Conflict, "%s was not paused: %w", o.Alias, err)
	}
	r := HoldArgs{Alias: o.Alias, User: user, Note: "paused the " + pausedPart(works) + " on this host" + details, Hold: state.Hold{Kind: cause.PauseOrder, Why: "paused by " + user + details}}
	done, err := c.SendEach(ctx, nodes, r, o.DryRun)
	if err != nil {
		return nil, control.Errorf(control.Unavailable, "%[1]s is NOT PAUSED on all hosts, only on %[2]s for certain. Touch no server: run this command again, or mrkmctl resume %[1]s\n%[3]w", o.Alias, done, err)
	}
	steps := pausedSteps(o.Alias, done, pausedPart(works))
	for _, n := range dead {
		steps = append(steps, control.Step{Alias: o.Alias, Text: "NOT PAUSED on " + n.Label() + ", which would start its server when it returns: keep it off until the pause ends"})
	}
	for end := time.Now().Add(calmPatience); !o.DryRun; time.Sleep(100 * time.Millisecond) {
		works := c.works(ctx, o.Alias, nodes)
		i := slices.IndexFunc(nodes, func(n roster.Candidate) bool { return works[n.Address] == nil || works[n.Address].Busy })
		if i < 0 {
			break
		}
		if ctx.Err() != nil || time.Now().After(end) {
			return append(steps, control.Step{Alias: o.Alias, Failed: true,
				Text: "WAIT: " + nodes[i].Label() + " may still finish what it had begun on its server. Run this command again before you touch that one"}), nil
		}
	}
	return steps, nil
}

// What a pause is about.
const pausedDatabase, pausedUnits = "database", "units"

func pausedPart(works map[netip.Addr]*work) string {
	for _, w := range works {
		if w != nil && w.Units {
			return pausedUnits
		}
	}
	return pausedDatabase
}

// pausedSteps says what a pause on some hosts means.
func pausedSteps(alias, hosts, part string) []control.Step {
	if part == pausedUnits {
		return []control.Step{
			{Alias: alias, Text: "paused on " + hosts + ": no daemon starts or restarts a unit, and no standby takes over, until mrkmctl resume " + alias},
			{Alias: alias, Text: "you can stop and start the units on the active host. They still stop if its daemon stops or crashes, or loses its lease"},
		}
	}
	return []control.Step{
		{Alias: alias, Text: "paused on " + hosts + ": no daemon starts, stops or changes a server until mrkmctl resume " + alias},
		{Alias: alias, Text: "no commit is confirmed if you stop the replicas that confirm commits"},
		{Alias: alias, Text: "a server that systemd restarts comes up as a replica, also the primary, and may follow nobody before mrkmctl resume. Nobody is promoted either"},
	}
}

// resume ends the pause on all hosts that answer.
func (c *Holds) resume(ctx context.Context, o control.Order, user string) ([]control.Step, error) {
	nodes, self := c.Names.DataNodes(o.Alias), c.View().Self()
	if _, paused := c.State.Pause(o.Alias); paused && !slices.ContainsFunc(nodes, func(n roster.Candidate) bool { return n.Address == self }) { // it was removed here
		nodes = append(nodes, roster.Candidate{Host: roster.HostOf(c.View(), self, nil)})
	}
	if len(nodes) == 0 {
		return nil, c.Names.UnknownAlias(o.Alias)
	}
	works := c.works(ctx, o.Alias, nodes)
	for _, w := range works {
		for _, h := range cmp.Or(w, &work{}).Hosts { // see refusePause
			if !c.Names.IsRemoved(h) && !slices.ContainsFunc(nodes, func(n roster.Candidate) bool { return n.Address == h }) {
				nodes = append(nodes, roster.Candidate{Host: roster.Host{Address: h}})
			}
		}
	}
	done, err := c.SendEach(ctx, nodes, HoldArgs{Alias: o.Alias, User: user, End: true, Note: "ended the pause of the " + pausedPart(works), Hold: state.Hold{Kind: cause.PauseOrder}}, o.DryRun)
	steps := []control.Step{{Alias: o.Alias, Text: "the daemons look after the servers again on " + done}}
	if err != nil {
		steps = append(steps, control.Step{Alias: o.Alias, Failed: true, Text: "NOT RESUMED on " + strings.ReplaceAll(err.Error(), "\n", "; ") +
			". A host that has not responded stays paused: run this command again when it is back"})
	}
	return steps, nil
}

// SendEach sends to nodes in their order, so that the best one takes over what waits. It returns the names of those that have obeyed.
func (c *Holds) SendEach(ctx context.Context, nodes []roster.Candidate, r HoldArgs, dryRun bool) (done string, err error) {
	var names []string
	for _, n := range nodes {
		var failed error
		if !dryRun {
			failed = c.SendAll(ctx, []roster.Host{n.Host}, r)
		}
		if err = errors.Join(err, failed); failed == nil {
			names = append(names, n.Label())
		}
	}
	if names == nil {
		return "no host", err
	}
	return strings.Join(names, ", "), err
}

// RefusePaused returns the error for a command that would change the servers of a paused service, nil if no living host has a pause.
func (c *Holds) RefusePaused(alias string) error {
	_, paused := c.State.Pause(alias)
	for _, n := range c.Names.DataNodes(alias) {
		paused = paused || n.Status == catalog.Alive && n.Paused
	}
	if !paused {
		return nil
	}
	return control.Errorf(control.Conflict, "%s is paused, so nothing was changed. mrkmctl why %[1]s shows who works on its servers. To end the pause: mrkmctl resume %[1]s", alias)
}

// stillTended says for the databases and units of an alias, or of all (""), what a freeze does not stop.
func (c *Holds) stillTended(ctx context.Context, alias string) (steps []control.Step) {
	all := map[string]*why.Database{}
	for _, databases := range c.Survey.Databases(ctx) {
		maps.Copy(all, databases)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if (alias == "" || alias == name) && all[name] != nil && all[name].Paused == "" {
			steps = append(steps, control.Step{Alias: name, Text: "that is only about which host is active: the daemons still start, stop and repair its servers. To work on these: mrkmctl pause " + name})
		}
	}
	for _, d := range c.Config().Duties {
		if _, paused := c.State.Pause(d.Name); (alias == "" || alias == d.Name) && len(d.Units) > 0 && !paused {
			steps = append(steps, control.Step{Alias: d.Name, Text: "the active host still restarts its units. To work on these: mrkmctl pause " + d.Name})
		}
	}
	return steps
}
