package redis

import (
	"fmt"
	"slices"
	"strconv"
)

// This file has the settings on which the promise about data rests. Each look reads them back. What --adopt refuses, what the daemon
// sets, and the table in docs/redis.md follow from them. Valkey knows these names, too.

// requirement is a setting with the value that the promise needs.
type requirement struct {
	name, value string
	byDaemon    bool   // it sets the value in the running server. Otherwise another one is a problem
	reason      string // what happens with another value
}

// maxLag is the time in seconds after which a silent replica no longer counts. Redis lists it for a minute.
const maxLag = 3

var requirements = []requirement{
	{"replica-read-only", "yes", false, "a server accepts writes without the lease"},
	{"replica-ignore-maxmemory", "yes", false, "a replica evicts keys that it has confirmed"},
	{"replica-serve-stale-data", "yes", true, "a halted server does not say how far its data go"},
	{"min-replicas-max-lag", strconv.Itoa(maxLag), true, "a primary that is cut off goes on accepting writes"},
	{"repl-backlog-ttl", "0", true, "a primary without replicas stops counting its writes"},
}

// readBack returns the commands that ask for the settings. Before Redis 7, each can have one name only.
func readBack() (all []command) {
	for _, r := range requirements {
		all = append(all, command{"CONFIG", "GET", r.name})
	}
	return all
}

// unmet returns the settings that do not have their values, by the replies to readBack.
func unmet(replies []reply) (all []requirement) {
	for i, r := range requirements {
		if replies[i].text != r.value {
			all = append(all, r)
		}
	}
	return all
}

// ownSettings returns the commands that give the server those of some settings that the daemon sets.
func ownSettings(some []requirement) (all []command) {
	for _, r := range some {
		if r.byDaemon {
			all = append(all, set(r.name, r.value))
		}
	}
	return all
}

// mistake returns what an operator has to do about unmet settings, "" for nothing.
func (c *controller) mistake(unmet []requirement) string {
	i := slices.IndexFunc(unmet, func(r requirement) bool { return !r.byDaemon })
	if i < 0 {
		return ""
	}
	r := unmet[i]
	return fmt.Sprintf("Redis runs without \"%s %s\", so %s: write that into %s, and run: redis-cli CONFIG SET %[1]s %[2]s", r.name, r.value, r.reason, c.config)
}
