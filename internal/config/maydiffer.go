package config

import (
	"fmt"
	"slices"

	"murakumo/internal/config/tree"
)

// This file has the exceptions from the comparison of hosts.

// neverExempt are the keys without which the hosts of a service cannot work together.
var neverExempt = slices.Concat([]string{"name", "exclusive", "fence", "active-per", "key", "auth-key", "proxy.listen", "proxy.network"}, DatabaseKinds)

// exemptKeys is the form of may-differ in an alias.
var exemptKeys = listing("names of keys", "names of keys, such as check", func(_ *loader, text string) (string, error) {
	if !isExemption(text) {
		return "", fmt.Errorf("expected the name of a key without a value, such as check, found %s", tree.Quote(text))
	}
	return text, nil
}, tree.Text)

// isExemptible reports whether hosts compare a key for a service, and may-differ can end that.
func isExemptible(name string) bool {
	ofAlias, _ := KeyAt("alias." + name)
	ofDatabase, _ := KeyAt("alias.postgres." + name)
	other, _ := KeyAt(name)
	isCompared := ofAlias.Agree > Own || ofDatabase.Agree > Own || other.Agree.isAtVIP() || name == "proxy"
	return isCompared && !slices.Contains(neverExempt, name)
}

// addExemptions adds may-differ of an alias to the configuration.
func (c *Config) addExemptions(e *aliasEntry) {
	if len(e.mayDiffer) == 0 {
		return
	}
	if c.MayDiffer == nil {
		c.MayDiffer = map[string][]string{}
	}
	c.MayDiffer[e.Name] = e.mayDiffer
}

// checkExemptions finds entries of may-differ that would have no effect.
func (l *loader) checkExemptions(c *Config) {
	const key = "alias.may-differ"
	for i, a := range c.Aliases {
		v := l.aliasAt[i].Get("may-differ")
		for _, name := range c.MayDiffer[a.Name] {
			switch {
			case v == nil: // another alias has the same name
			case slices.Contains(neverExempt, name):
				l.Problem(v.Place, key, "the hosts of a service cannot differ in %s: remove it here, and use the same on all", name)
			case !isExemptible(name):
				l.Problem(v.Place, key, "%s is no key that hosts compare: expected one such as check, resolver or proxy.to. "+
					"Settings of a database server belong into may-differ of its block", tree.Quote(name))
			}
		}
	}
}

// exemptions returns the keys in which an alias may differ from other hosts.
func (e *aliasEntry) exemptions() []string {
	all := slices.Clone(e.mayDiffer)
	if db := e.duty.Database; db != nil {
		all = append(all, db.MayDiffer...)
	}
	if e.duty.Rank > 0 { // the better host decides for itself
		all = append(all, "preempt")
	}
	return slices.DeleteFunc(all, func(name string) bool { return !isExemptible(name) })
}
