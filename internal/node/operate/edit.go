package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
)

// AddRecords is `mrkmctl add`.
func (c *Commands) AddRecords(ctx context.Context, specs []control.RecordSpec) ([]catalog.Record, error) {
	var aliases []config.Alias
	for _, s := range specs {
		a := config.Alias{Name: c.bare(s.Name)}
		// Values that the operator did not give stay as in the file.
		file := c.Config().Aliases
		if i := slices.IndexFunc(file, func(f config.Alias) bool { return f.Name == a.Name }); i >= 0 {
			a = file[i]
		}
		a.TTL, a.Priority, a.Weight = s.TTL, s.Priority, s.Weight
		aliases = append(aliases, a)
	}
	added, err := c.Records.Add(aliases)
	if err != nil {
		return nil, err
	}
	for _, a := range aliases {
		c.Log.Info("alias added or changed by an operator", "alias", a.Name, "ttl", a.TTL, "priority", a.Priority, "weight", a.Weight)
		c.commanded(ctx, a.Name, "added or changed this service: %s, TTL %d, weight %d", strings.ToLower(a.Priority.String()), a.TTL, a.Weight)
	}
	return added, nil
}

// DeleteRecords is `mrkmctl delete`: it releases the duty of each alias and then removes its records.
func (c *Commands) DeleteRecords(ctx context.Context, names []string) error {
	names = slices.Clone(names)
	for i, name := range names {
		name = c.bare(name)
		names[i] = name
		if err := c.Records.CheckDeletable(name); err != nil {
			return err
		}
	}
	for _, name := range names {
		command := control.Commanded(ctx, name, "deleted this service")
		command.Reason = journal.Delete
		c.Journal.Add(command) // first, because it is the reason of what follows
		c.Records.Withdraw(name)
		if err := c.Duties.Leave(ctx, name); err != nil {
			return c.failed(ctx, name, "finish the deletion", err)
		}
		if c.Records.Remove(name) {
			c.Log.Info("alias deleted by an operator", "alias", name)
		} else {
			c.Log.Info("alias not deleted: it was added again meanwhile", "alias", name)
		}
	}
	return nil
}

// Checks returns the state of this node's health checks.
func (c *Commands) Checks() []control.Check { return c.Health.All(c.Config()) }

// RunCheck is `mrkmctl check`.
func (c *Commands) RunCheck(ctx context.Context, name string) (control.CheckResult, error) {
	name = c.bare(name)
	if d := c.Config().Duty(name); d != nil && d.ClientCheck != nil && c.Health.Get(name) == nil {
		return control.CheckResult{}, control.Errorf(control.NotFound,
			"no health check of %s on this host. It has a client-check, which the standbys run. To see its failures: mrkmctl why %s", name, shell.Word(name))
	}
	return c.Health.Try(ctx, name)
}

// Report is `mrkmctl report`: an application reports the health of an alias.
func (c *Commands) Report(ctx context.Context, name string, success bool) error {
	return c.Health.Report(ctx, c.bare(name), success)
}

// RunHook is `mrkmctl run-hook`.
func (c *Commands) RunHook(ctx context.Context, name string) error {
	return c.Duties.Repeat(ctx, c.bare(name))
}

// OwnDatabases returns what this host has of databases, by alias.
func (c *Commands) OwnDatabases() map[string]*why.Database { return c.LocalDatabases.Describe() }

// AddNodes is `mrkmctl add-node`.
func (c *Commands) AddNodes(ctx context.Context, hosts []string) error {
	var errs []error
	for _, h := range hosts {
		at := h
		if a, err := c.member(h); err == nil {
			at = a.String() // a name of the table, which the system's DNS may not know
		}
		if err := c.Gossip.Join(ctx, at); err != nil {
			errs = append(errs, control.Errorf(control.Unavailable, "join %s: %w", h, err))
			continue
		}
		c.commanded(ctx, "", "added the host %s", h)
	}
	return errors.Join(errs...)
}

// DeleteNodes is `mrkmctl delete-node`.
func (c *Commands) DeleteNodes(ctx context.Context, hosts []string) error {
	owners := make([]netip.Addr, 0, len(hosts))
	for _, h := range hosts {
		o, err := c.member(h)
		if err != nil {
			return err
		}
		if err := cmp.Or(c.refuseAmbiguous(h), c.refuseRemoval(o)); err != nil {
			return err
		}
		owners = append(owners, o)
	}
	if slices.Contains(owners, c.View().Self()) {
		return control.Errorf(control.Conflict, "%s is this host itself: stop the daemon, or run the command on another host", c.View().Self())
	}
	for _, o := range owners {
		label := c.label(o)
		if roster.HostOf(c.View(), o, nil).Replaced {
			label += " at " + o.String()
		}
		if err := c.Gossip.Remove(o); err != nil {
			return fmt.Errorf("remove %s: %w", o, err)
		}
		command := control.Commanded(ctx, "", "removed the host %s", label)
		command.Reason, command.Target = journal.Remove, o
		c.Journal.Add(command)
	}
	return nil
}

// refuseAmbiguous returns an error if several hosts have a name. A host with a new address is one of them, and so is its former self.
func (c *Commands) refuseAmbiguous(host string) error {
	var all []string
	for _, h := range roster.Hosts(c.View(), nil) {
		if name := cmp.Or(h.Name, c.State.Name(h.Address)); name == c.bare(catalog.LowerName(host)) && h.Status != catalog.Removed {
			all = append(all, fmt.Sprintf("%v (%v)", h.Address, h.Status))
		}
	}
	if len(all) > 1 {
		return control.Errorf(control.Conflict, "several hosts have the name %s: %s. Name the one to remove by its address", host, strings.Join(all, ", "))
	}
	return nil
}

// member returns the address of a node by its address or host name.
func (c *Commands) member(host string) (netip.Addr, error) {
	v := c.View()
	host = c.bare(catalog.LowerName(host))
	if a, err := netip.ParseAddr(host); err == nil {
		if _, ok := v.Member(a); ok {
			return a, nil
		}
		return a, control.Errorf(control.NotFound, "no host %s is known here; mrkmctl list shows the addresses", host)
	}
	for _, e := range v.Name(host).Answers() {
		if e.Priority == catalog.Origin && e.Active { // of two hosts with one name, the one that takes part in the cluster
			return e.Owner, nil
		}
	}
	for m := range v.Members() {
		if m.Set == nil {
			if c.label(m.Owner) == host { // after a power cut, only the state has the name of a host that stays off
				return m.Owner, nil
			}
			continue
		}
		for r := range m.Set.Records() {
			if r.Priority == catalog.Origin && r.Name == host {
				return m.Owner, nil
			}
		}
	}
	return netip.Addr{}, control.Errorf(control.NotFound, "no host is named %s; mrkmctl list shows the names", host)
}

// ClearDead is `mrkmctl clear-dead-list`.
func (c *Commands) ClearDead(ctx context.Context) (int, error) {
	for m := range c.View().Members() {
		if m.Status == catalog.Alive || m.Status == catalog.Unknown {
			continue
		}
		if err := c.refuseRemoval(m.Owner); err != nil {
			return 0, err
		}
	}
	n, err := c.Gossip.ForgetDead(ctx)
	if err == nil {
		c.Log.Info("dead nodes forgotten by order of an operator", "nodes", n)
		c.commanded(ctx, "", "cleared the list of dead hosts, which had %d", n)
	}
	return n, err
}
