package redis

import (
	"fmt"
	"slices"
	"strconv"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
	"murakumo/internal/lib/shell"
)

// This file lists the settings that the guarantees about data depend on. Each poll reads them back.
// The list determines what --adopt refuses, what the daemon sets, and the table in docs/reference/servers.md.
// Valkey knows these names, too.

// requirement is a setting with the value that the guarantees need.
type requirement struct {
	name, value string
	managed     bool   // the daemon sets the value in the running server; otherwise an operator has to
	reason      string // what happens with another value
	found       string // the value of the server; only unmetRequirements sets it
}

// maxLag is the time in seconds after which a silent replica no longer counts. Redis lists it for a
// minute.
const maxLag = 3

var requirements = []requirement{
	{
		name: "replica-read-only", value: "yes",
		reason: "a server accepts writes without the lease",
	},
	{
		name: "replica-ignore-maxmemory", value: "yes",
		reason: "a replica evicts keys that it has confirmed",
	},
	{
		name: "replica-serve-stale-data", value: "yes", managed: true,
		reason: "a halted server does not say how far its data go",
	},
	{
		name: "min-replicas-max-lag", value: strconv.Itoa(maxLag), managed: true,
		reason: "a primary that is cut off goes on accepting writes",
	},
	{
		name: "repl-backlog-ttl", value: "0", managed: true,
		reason: "a primary without replicas stops counting its writes",
	},
}

// getRequirements returns the commands that read the settings. Before Redis 7, CONFIG GET takes
// only one name.
func getRequirements() (all []command) {
	for _, r := range requirements {
		all = append(all, command{"CONFIG", "GET", r.name})
	}
	return all
}

// unmetRequirements returns the settings that have another value, given the replies to
// getRequirements.
func unmetRequirements(replies []reply) (all []requirement) {
	for i, r := range requirements {
		if replies[i].text != r.value {
			r.found = replies[i].text
			all = append(all, r)
		}
	}
	return all
}

// setManaged returns the commands that set the managed settings among some requirements.
func setManaged(some []requirement) (all []command) {
	for _, r := range some {
		if r.managed {
			all = append(all, configSet(r.name, r.value))
		}
	}
	return all
}

func configSet(name, value string) command { return command{"CONFIG", "SET", name, value} }

// wrongSetting returns the first unmet setting that an operator has to change, or nil.
func wrongSetting(unmet []requirement, configPath string) problem.Faults {
	i := slices.IndexFunc(unmet, func(r requirement) bool { return !r.managed })
	if i < 0 {
		return nil
	}
	r := unmet[i]
	return fault.WrongSetting.With(fault.Setting{
		Name: r.name, Value: r.found, Wanted: r.value, File: fault.Place(shell.Shown(configPath)), Effect: r.reason,
		Apply: fmt.Sprintf("run: redis-cli CONFIG SET %s %s", r.name, r.value),
	})
}
