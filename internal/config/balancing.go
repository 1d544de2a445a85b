package config

import (
	"math"
	"regexp"
	"slices"

	"murakumo/internal/config/hosts"
	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
	"murakumo/internal/core/balance"
)

// Balance is how the addresses of names that match an expression are ordered.
type Balance struct {
	// Destination ignores case and matches anywhere in the name without domain.
	Destination *regexp.Regexp
	Algorithm   balance.Algorithm
	MaxIPNum    int // 0: that of the configuration
	// Sources are names in lower case and without domain. The algorithms that depend on
	// the client have at least one, the others none.
	Sources []string
}

// balancingKeys are the keys of one entry of balancing.
var balancingKeys = []key[Balance]{
	{"algorithm", of(func(b *Balance) *balance.Algorithm { return &b.Algorithm }, ordinal[balance.Algorithm](balance.Names[:]...)), "random", AtReload, UsualAtVIP,
		"How the addresses are ordered."},
	{"max-ip-num", of(func(b *Balance) *int { return &b.MaxIPNum }, integer(1, math.MaxInt32)).old(), "", AtReload, UsualAtVIP,
		"Maximum number of addresses of one priority in a response; without it the `max-ip-num` of the file."},
	{"sources", of(func(b *Balance) *[]string { return &b.Sources }, sourceNames), "", AtReload, UsualAtVIP,
		"Names of the clients for which the order is fixed; required for the algorithms that depend on the client."},
}

var sourceNames = listing("names", "a name", func(l *loader, text string) (string, error) {
	return hosts.ParseName(text, l.suffix)
}, tree.Text).also(func(l *loader, v tree.Value, _ *[]string) {
	if v.IsBlank() {
		l.Problem(v.Place, v.Key, "expected at least one name")
	}
})

// balancing is a mapping from regular expression to algorithm.
var balancing = form[Config]{
	read: func(l *loader, v tree.Value, c *Config) {
		l.Each(v, "a mapping from destination to algorithm", func(name tree.Item, v tree.Value) {
			b := Balance{Destination: l.regexp(name)}
			mistakes := l.Count()
			sources, has := readKeys(l, v, balancingKeys, &b)["sources"]
			switch {
			case l.Count() > mistakes: // perhaps in the algorithm
			case b.Algorithm.BySource() && !has:
				l.Problem(name.Place, v.Key, "sources is missing: the order of %s depends on the client", b.Algorithm)
			case b.Algorithm == balance.WeightedRandom && has:
				l.Problem(sources.Place, sources.Key, "has no effect with algorithm: random: remove it, or write algorithm: fix_by_src")
			}
			c.Balancing = append(c.Balancing, b)
		})
	},
	print: func(c *Config) *tree.Node {
		return tree.NotEmpty(tree.Map(c.Balancing, func(b Balance) (string, *tree.Node) {
			b.Sources = slices.Clone(b.Sources)
			for i, s := range b.Sources {
				b.Sources[i] = c.inFile(s)
			}
			return written(b.Destination), printKeys(balancingKeys, &b)
		}))
	},
	schema: func() schema.Schema { return schema.Map(schema.OrNull(object(balancingKeys))) },
	values: "a mapping from regular expression to algorithm",
}
