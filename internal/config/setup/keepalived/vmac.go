package keepalived

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// This file knows the interfaces that keepalived makes for use_vmac and use_ipvlan. It deletes them when it stops, so a
// translation has the interface below in their place.

// madeInterface is such an interface.
type madeInterface struct {
	name  *regexp.Regexp
	below string // "" if the file does not say
}

type madeInterfaces []madeInterface

// findMade returns the interfaces that keepalived makes for all instances.
func (t *translator) findMade() (all madeInterfaces) {
	prefix := cmp.Or(t.global.find("vmac_prefix").peek(1), "vrrp")
	addressPrefix := cmp.Or(t.global.find("vmac_addr_prefix").peek(1), prefix)
	for _, s := range t.file.all("vrrp_instance") {
		link := t.interfaceOf(s).peek(1)
		// If a name is taken, keepalived puts a number after the prefix.
		numbered := func(prefix string) string {
			return regexp.QuoteMeta(prefix) + `\d*\.` + regexp.QuoteMeta(s.find("virtual_router_id").peek(1))
		}
		add := func(pattern, below string) {
			if name, err := regexp.Compile("^" + pattern + "$"); err == nil { // otherwise it is not UTF-8
				all = append(all, madeInterface{name, below})
			}
		}
		for _, use := range s.all("use_vmac", "use_ipvlan") {
			add(cmp.Or(regexp.QuoteMeta(chosenName(use)), numbered(prefix)), link)
		}
		for _, list := range s.all("virtual_ipaddress", "virtual_ipaddress_excluded") {
			for _, v := range list.Block {
				if s.find("use_vmac_addr") == nil && !slices.Contains(v.Words, "use_vmac") {
					continue
				}
				if at := v.option("dev"); at > 0 {
					add(numbered(addressPrefix), v.peek(at))
				} else {
					add(numbered(addressPrefix), link)
				}
			}
		}
	}
	return all
}

// chosenName returns the name among the arguments of use_vmac or use_ipvlan, or "".
func chosenName(s *Statement) string {
	if at := s.option("name"); at > 0 {
		return s.peek(at)
	}
	for _, word := range s.Words[1:] {
		address, _, _ := strings.Cut(word, "/")
		_, err := netip.ParseAddr(address)
		isOption := slices.Contains([]string{"bridge", "private", "vepa", "netlink_notify_msg"}, word)
		if err != nil && !isOption && !strings.Contains(word, ":") {
			return word
		}
	}
	return ""
}

// lasting returns an interface, or the one below it if keepalived makes it. It returns "" if that one is not known.
func (all madeInterfaces) lasting(name string) string {
	for range len(all) + 1 { // one can be on another
		var below []string
		for _, made := range all {
			if made.name.MatchString(name) && !slices.Contains(below, made.below) {
				below = append(below, made.below)
			}
		}
		if len(below) == 0 {
			return name
		}
		if len(below) > 1 {
			break
		}
		name = below[0]
	}
	return ""
}

// lasting returns what stands for an interface that a statement names.
func (t *translator) lasting(s *Statement, name string) string {
	below := t.made.lasting(name)
	if below == "" && name != "" {
		t.block(s, "keepalived removes %s when it stops: write the interface below it", name)
	}
	return cmp.Or(below, name)
}
