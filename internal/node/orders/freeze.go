package orders

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
)

// freeze keeps a duty where it is, or ends that, on all living nodes that have the alias.
func (c *Holds) freeze(ctx context.Context, o control.Order, user, details string) ([]control.Step, error) {
	nodes := roster.Hosts(c.View(), nil)
	if o.Alias != "" {
		nodes = roster.HostsOf(c.Names.InAllSites(o.Alias).Candidates)
	}
	notReached := c.notReached(o, nodes)
	nodes = slices.DeleteFunc(nodes, func(h roster.Host) bool { return !h.IsAlive() })
	if len(nodes) == 0 {
		return nil, c.Names.UnknownAlias(o.Alias)
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Label())
	}
	r, text := HoldArgs{Alias: o.Alias, User: user, Hold: state.Hold{Kind: cause.FreezeOrder}}, "no automatic changes on "
	if o.Action == control.Unfreeze {
		r.End, r.Note, text = true, "allowed automatic changes again", "automatic changes again on "
	} else {
		r.Seconds, r.Note, r.Hold.Why = o.Seconds, "froze "+cmp.Or(o.Alias, "all services")+details, "frozen by "+user+details
	}
	text += strings.Join(names, ", ")
	step := append([]control.Step{{Alias: o.Alias, Text: text}}, notReached...)
	if !r.End {
		step = slices.Concat(step, c.keptDown(o.Alias), c.stillTended(ctx, o.Alias))
	}
	if o.DryRun {
		return step, nil
	}
	var err error
	if !r.End {
		err = c.SendAll(ctx, nodes, r)
	} else {
		for i := range nodes { // in their order, so that the best one takes over what waits
			err = errors.Join(err, c.SendAll(ctx, nodes[i:i+1], r))
		}
	}
	if err != nil {
		err = errors.Join(err, errors.New("the command has succeeded on the other hosts only; run it again when all respond and can write"))
	}
	return step, err
}

// keptDown returns a step for each service that a freeze would leave without a working host. An empty alias stands for all.
func (c *Holds) keptDown(alias string) (steps []control.Step) {
	takesOver := func(c roster.Candidate) bool { return c.IsAlive() && c.Role == roster.Starting }
	until := "no standby takes over until you run: mrkmctl unfreeze " + string(shell.Word(cmp.Or(alias, "all")))
	for _, s := range roster.Services(c.View(), nil) {
		switch {
		case alias != "" && alias != s.Name, !s.HasDuty():
		case slices.ContainsFunc(s.Candidates, takesOver): // the table can still have a dead host as active
			steps = append(steps, control.Step{Alias: s.Name, Text: "a host is taking over. If that fails, " + until})
		case !slices.ContainsFunc(s.Candidates, roster.Candidate.Serves):
			steps = append(steps, control.Step{Alias: s.Name, Text: "NO HOST SERVES IT NOW, and " + until})
		}
	}
	return steps
}

// notReached returns a step that names the dead and stopped hosts, if there are any. Each host stores
// its own freeze, so these miss the order. The step is no failure: scripts run while a host is down.
func (c *Holds) notReached(o control.Order, hosts []roster.Host) []control.Step {
	var absent []string
	for _, h := range hosts {
		if !h.IsAlive() && h.Status != catalog.Removed {
			absent = append(absent, fmt.Sprintf("%s (%s)", c.Names.Label(h.Address), h.Word()))
		}
	}
	if len(absent) == 0 {
		return nil
	}
	effect := "A host that misses the freeze can take over"
	if o.Action == control.Unfreeze {
		effect = "A frozen host returns frozen, and takes over nothing"
	}
	text := fmt.Sprintf("not reached: %s. %s: run this command again when it is back", strings.Join(absent, ", "), effect)
	return []control.Step{{Alias: o.Alias, Text: text}}
}
