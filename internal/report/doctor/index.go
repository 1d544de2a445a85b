package doctor

import (
	"net/netip"
	"slices"

	"murakumo/internal/core/availability"
	"murakumo/internal/core/problem"
)

// This file finds what can concern one service, without reading what concerns the others. One fault
// can take 1,000 services down, and just then somebody waits for mrkmctl status.

// aliasIndex has the items of a list by their aliases. An item with the alias "" can concern each one.
type aliasIndex[T any] struct {
	items  []T
	places map[string][]int
}

func newAliasIndex[T any](items []T, aliasesOf func(T) []string) aliasIndex[T] {
	index := aliasIndex[T]{items: items, places: map[string][]int{}}
	for i, item := range items {
		for _, alias := range aliasesOf(item) {
			index.places[alias] = append(index.places[alias], i)
		}
	}
	return index
}

// about returns the items that can concern some aliases, in the order of the list.
func (index aliasIndex[T]) about(aliases ...string) (items []T) {
	places := slices.Clone(index.places[""])
	for _, alias := range aliases {
		places = append(places, index.places[alias]...)
	}
	slices.Sort(places)
	for _, i := range slices.Compact(places) {
		items = append(items, index.items[i])
	}
	return items
}

// indexHosts prepares the facts of all hosts for the questions about single services.
func (x *search) indexHosts() {
	x.testing, x.raised = map[string][]string{}, map[netip.Addr]aliasIndex[problem.Problem]{}
	x.testedBy = map[availability.Subject][]string{}
	for _, h := range x.Hosts {
		for _, l := range h.Facts.Listeners {
			x.testedBy[availability.OfListener(l.Name, h.Address)] = l.TestedBy
			x.testing[l.Name] = append(x.testing[l.Name], l.TestedBy...)
		}
	}
	for _, h := range x.Hosts {
		x.raised[h.Address] = newAliasIndex(h.Facts.Problems, x.aliasesOf)
	}
}

// tests reports whether the client check of an alias tests only a listener, at a host.
func (x *search) tests(alias, listener string, host netip.Addr) bool {
	return slices.Contains(x.testedBy[availability.OfListener(listener, host)], alias)
}

// aliasesOf returns the aliases that a problem can concern: its own, and those whose client checks test its listener.
func (x *search) aliasesOf(p problem.Problem) []string {
	return slices.Concat([]string{p.Alias}, p.Also, x.testing[p.Arguments["listener"]])
}

// indexFaults returns faults by their own aliases, and by those of their effects. Later changes of the list are not in it.
func (x *search) indexFaults(faults []*fault) aliasIndex[*fault] {
	return newAliasIndex(slices.Clone(faults), func(f *fault) []string {
		aliases := x.aliasesOf(f.Problem)
		for _, e := range f.effects {
			aliases = append(aliases, e.alias)
		}
		slices.Sort(aliases)
		return slices.Compact(aliases)
	})
}
