package main

import (
	"reflect"
	"strings"
	"testing"

	"murakumo/internal/lib/optparse"
)

// released has the long flags that each release added. It repeats the lists of the program, so that
// a change of those is noticed.
var released = []string{
	"help version schema config auth-key host alias initial-nodes daemon working-dir socket log-path log-level address port resolver " +
		"max-ip-num domain enable-cache gossip-port gossip-node-lifetime gossip-send-interval gossip-receive-timeout ping-init-nodes " +
		"gossip-start-delay join service vip check force root",
	"postgres mysql program voters from peers",
	"cloud redis",
}

// Each abbreviation means what it meant in the first release that accepted it.
func TestAbbreviationsStay(t *testing.T) {
	var known []string
	for _, added := range released {
		known = append(known, strings.Fields(added)...)
		for _, name := range known {
			for end := 1; end < len(name); end++ {
				short := "--" + name[:end]
				then, err := optparse.Expand([]string{short}, known)
				if err != nil {
					continue
				}
				if got, want := meaning(t, short), meaning(t, then[0]); !reflect.DeepEqual(got, want) {
					t.Errorf("%s was %s: got %+v, want %+v", short, then[0], got, want)
				}
			}
		}
	}
}

// meaning returns what a command line with only this flag sets.
func meaning(t *testing.T, flag string) flags {
	t.Helper()
	var mistakes []string
	for _, args := range [][]string{{flag + "=true"}, {"init", flag + "=true"}, {"install-init-script", flag + "=true"}} {
		c, err := parse(args)
		if err == nil {
			return c.flags
		}
		mistakes = append(mistakes, err.Error())
	}
	t.Errorf("%s is refused: %s", flag, strings.Join(mistakes, "; "))
	return flags{}
}

// A new flag must not have a name that abbreviates an older one.
func TestNoFlagIsAnAbbreviation(t *testing.T) {
	model := newParser(new(flags)).Model
	all := model.Flags
	for _, command := range model.Children {
		all = append(all, command.Flags...)
	}
	for _, f := range all {
		if got, err := optparse.Expand([]string{"--" + f.Name}, abbreviated...); err != nil || got[0] != "--"+f.Name {
			t.Errorf("--%s is read as %v, %v: choose another name", f.Name, got, err)
		}
	}
}
