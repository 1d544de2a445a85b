package redis

import (
	"fmt"
	"regexp"

	"murakumo/internal/core/problem"
)

// This file is about policies that evict the daemon's keys.
//
// A running server has its offset and its replication ID, and so has a snapshot: package program
// finds the timeline by them. An append-only file has neither, so after a start from it only the keys
// say whose data these are, and how far they go.

// anyKeyPolicy matches the policies that evict keys without an expiry, such as those of the daemon.
var anyKeyPolicy = regexp.MustCompile(`^allkeys-[a-z]{1,10}$`)

// evictionPolicy returns the policy with which the server can evict the daemon's keys, or "", given
// the response to INFO memory.
func evictionPolicy(info string) string {
	limit, _ := parseNumber(firstField(info, "maxmemory"))
	policy := firstField(info, "maxmemory_policy")
	if limit == 0 || !anyKeyPolicy.MatchString(policy) {
		return ""
	}
	return policy
}

// explainNoTimeline returns, for people, what data without a timeline lack.
func explainNoTimeline(policy string) string {
	const lack = "its data lack the key " + timelineKey + ", so nothing proves that they belong to this database"
	if policy == "" {
		return lack
	}
	return fmt.Sprintf("%s. If they do, Redis has probably evicted it (maxmemory-policy %s). "+
		"If all hosts lack it, rebuild none: see \"Eviction\" in /usr/share/doc/murakumo/databases/redis.md", lack, policy)
}

// evictionProblems returns the problem of a server that can start without the daemon's keys.
func evictionProblems(alias string, state serverState) []problem.Problem {
	if state.evicts == "" || !state.persistence.appendOnly {
		return nil
	}
	p := evictsKeys.With(eviction{Alias: alias, Policy: state.evicts})
	if state.evicts == "allkeys-lru" || state.evicts == "allkeys-lfu" { // each poll reads the keys, so others go first
		p.Severity = problem.Info
	}
	return []problem.Problem{p}
}

// Problems is part of [program.Builtin].
func (c *controller) Problems() []problem.Problem { return c.problems.Problems() }
