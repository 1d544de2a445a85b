package initialize

import (
	"context"
	"fmt"
	"slices"

	"murakumo/internal/cluster/gossip"
	"murakumo/internal/config"
	"murakumo/internal/config/address"
	"murakumo/internal/report/control"
)

// This file keeps a host that is set up from getting a virtual IP that belongs to other machines.

// checkLaterJoin returns an error unless a daemon that does not run now will look for a host of --join when it starts.
func checkLaterJoin(now *config.Config, join string) error {
	isInitial := func(text string) bool {
		host, _, _ := address.SplitPort(text)
		return slices.ContainsFunc(now.InitialNodes, func(initial string) bool {
			other, _, _ := address.SplitPort(initial)
			return other == host
		})
	}
	if hosts := splitList(join); len(hosts) == 0 || slices.ContainsFunc(hosts, isInitial) {
		return nil
	}
	return fmt.Errorf("nothing was changed, because the daemon does not run, and its files do not name %s, so it might stay alone: start the daemon, and run this again", join)
}

// checkNewService returns an error if another machine has a virtual IP of a service that is new to the cluster.
func checkNewService(d config.Duty, holder findHolder, isPublished func() bool) error {
	if err := checkUnused([]config.Duty{d}, holder); err != nil && !isPublished() {
		return err
	}
	return nil
}

// mayBePublished reports whether the cluster has a service, or has hosts whose services it does not tell. It asks the
// daemon, and then the hosts of --join or of the files, because the daemon may not run, or not have joined yet.
func mayBePublished(ctx context.Context, client *control.Client, contact config.Config, join, service string) bool {
	records, _ := client.Records(ctx, "")
	if slices.ContainsFunc(records, func(r control.Record) bool { return r.Name == service }) {
		return true
	}
	if join != "" {
		contact.InitialNodes = splitList(join)
	}
	if len(contact.InitialNodes) == 0 {
		return false
	}
	sets, missing, _ := gossip.Survey(ctx, &contact) // a cluster that does not respond has no service
	for _, s := range sets {
		for r := range s.Records() {
			if r.Name == service {
				return true
			}
		}
	}
	return len(missing) > 0
}
