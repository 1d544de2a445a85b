package config

import (
	"math"

	"murakumo/internal/check/expr"
	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
	"murakumo/internal/core/failover"
)

// RankCheck is a check that changes the rank of this node, and not its health.
type RankCheck struct {
	Script *expr.Script
	// Weight is added to the rank: a positive one while the check succeeds, a negative one while it fails.
	Weight int
	Rule   failover.HealthRule
}

// FailedChecks has a bit for each rank check of an alias that fails.
type FailedChecks uint32

const (
	maxRankChecks = 32
	// maxChangedRank is the highest rank that checks lead to. As in VRRP, 255 is only for a node that always comes first.
	maxChangedRank = math.MaxUint8 - 1
)

// RankWith returns the rank of this node while some of its rank checks fail; 0: the alias has no rank.
func (d *Duty) RankWith(failed FailedChecks) uint8 {
	if len(d.RankChecks) == 0 {
		return uint8(d.Rank)
	}
	rank := d.Rank
	for i, c := range d.RankChecks {
		if fails := failed&(1<<i) != 0; fails == (c.Weight < 0) {
			rank += c.Weight
		}
	}
	return uint8(min(max(rank, 1), maxChangedRank))
}

var rankCheckKeys = append([]key[RankCheck]{
	{"check", of(func(c *RankCheck) **expr.Script { return &c.Script }, scriptText), required, AtReload, Own,
		"The [check](../services/checks.md), such as `tcp_check 80`."},
	{"weight", of(func(c *RankCheck) *int { return &c.Weight }, integer(-maxChangedRank, maxChangedRank)), required, AtReload, Own,
		"A positive weight is added to the rank while the check succeeds, a negative one while it fails."},
}, ruleKeys(func(c *RankCheck) *failover.HealthRule { return &c.Rule }, "1", "2", func(*RankCheck) bool { return false }, need{})...)

var rankChecks = form[[]RankCheck]{
	read: func(l *loader, v tree.Value, into *[]RankCheck) {
		*into = nil
		for _, e := range v.Entries() {
			c := withDefaults(rankCheckKeys)
			given := readKeys(l, e, rankCheckKeys, &c)
			switch weight := given["weight"]; {
			case e.Kind == tree.Null:
				l.Wrong(e, "a mapping with check and weight")
			case len(*into) == maxRankChecks:
				l.Problem(e.Place, v.Key, "an alias can have %d rank checks: join some with `and`", maxRankChecks)
				return
			case weight.Node != nil && weight.Text == "0":
				l.Problem(weight.Place, weight.Key, "0 changes no rank: for a check without which this host must not be active, use check of the alias")
			}
			*into = append(*into, c)
		}
	},
	print: func(list *[]RankCheck) *tree.Node {
		return tree.NotEmpty(tree.List(*list, func(c RankCheck) *tree.Node { return printKeys(rankCheckKeys, &c) }))
	},
	schema: func() schema.Schema {
		return schema.Either(object(rankCheckKeys), schema.Sequence(object(rankCheckKeys)).With("maxItems", maxRankChecks))
	},
	values: "a sequence of mappings",
}

// checkRanks refuses keys that would compete with the rules of a database, or with the choice of another tool.
func (l *loader) checkRanks(given map[string]tree.Value, d *Duty) {
	for _, key := range []string{"rank", "release-unhealthy"} {
		_, follows := given["follow"]
		if v, ok := given[key]; ok && d.Database != nil {
			l.Problem(v.KeyAt, v.Key, "the data decide which host of a database is active: remove this key")
		} else if ok && follows {
			l.Problem(v.KeyAt, v.Key, "with follow, the other tool decides which host is active: remove this key")
		}
	}
}
