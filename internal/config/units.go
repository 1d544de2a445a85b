package config

import (
	"fmt"
	"path"
	"strings"
	"unicode"

	"murakumo/internal/config/tree"
	"murakumo/internal/lib/unitname"
)

// This file reads the keys units, devices, unit-check and fence.

// maxUnits limits the units of one alias.
const maxUnits = 32

var unitList = listing("names of units, one or several", "the name of a unit of systemd, or several", func(_ *loader, text string) (string, error) {
	return text, CheckUnit(text)
}, tree.Text).also(func(l *loader, v tree.Value, read *[]string) {
	if len(*read) > maxUnits {
		l.Problem(v.Place, v.Key, "has %d units, and %d are allowed", len(*read), maxUnits)
	}
}).also(notBlank[string]("the name of a unit of systemd, or several")).
	comparedAs(func(units *[]string) string { return count(len(*units), "unit") }). // distributions have other names
	outlined(unitsOutline)

const deviceForm = "the path of a block device, such as /dev/drbd0"

var deviceList = listing("paths of block devices, one or several", deviceForm, func(_ *loader, text string) (string, error) {
	if !strings.HasPrefix(text, "/dev/") || path.Clean(text) != text || strings.ContainsFunc(text, unicode.IsSpace) {
		return "", fmt.Errorf("expected %s, found %s", deviceForm, tree.Quote(text))
	}
	return text, nil
}, tree.Text).also(notBlank[string](deviceForm))

// CheckUnit returns why a name cannot be in the key units, or nil.
func CheckUnit(name string) error {
	full, ok := unitname.Full(name)
	switch kind := path.Ext(full); {
	case strings.HasPrefix(name, "/"):
		return fmt.Errorf("%s is a path: `systemd-escape --path --suffix=mount` prints the name of its unit", tree.Quote(name))
	case strings.Contains(name, "@.") || strings.HasSuffix(name, "@"):
		return fmt.Errorf("%s is a template: write its instance after the @", tree.Quote(name))
	case !ok:
		return fmt.Errorf("expected the name of a unit of systemd, such as nginx or srv.mount, found %s", tree.Quote(name))
	case kind == ".target" || kind == ".slice":
		return fmt.Errorf("%s only groups other units, and its state does not show whether they run: list those units", tree.Quote(name))
	case kind == ".device" || kind == ".scope":
		return fmt.Errorf("systemd cannot start %s: list a service or a mount", tree.Quote(name))
	case full == "murakumo.service":
		return fmt.Errorf("%s is this daemon: list the units of the service", tree.Quote(name))
	}
	return nil
}

// unitFailures is how often unit-check has to fail in a row by default. A restart costs more than a move of an address.
const unitFailures = 5

// readUnitRule sets the times and counts of unit-check from its alias.
func readUnitRule(has func(key string) bool, e *aliasEntry) {
	if !has("unit-check") {
		return
	}
	e.duty.UnitRule = e.check.Rule
	if !has("unhealthy") && !has("check") {
		e.duty.UnitRule.Fall = unitFailures
	}
}

// checkUnits finds keys of an alias that contradict its units or its fence.
func (l *loader) checkUnits(given map[string]tree.Value, d *Duty) {
	if v, ok := given["fence"]; ok && d.Fence && !d.Exclusive {
		l.Problem(v.Place, v.Key, "needs exclusive: true, because the lease decides when a host has to stop")
	}
	v, ok := given["units"]
	if !ok {
		return
	}
	if d.Database != nil {
		l.Problem(v.KeyAt, v.Key, "cannot be used with a database, whose server runs on all its hosts: remove it")
	}
	if follow, ok := given["follow"]; ok {
		l.Problem(follow.KeyAt, follow.Key, "cannot be used with units, which run only on the active host: remove one of them")
	}
	if verify, ok := given["verify"]; ok {
		l.Problem(verify.KeyAt, verify.Key, "cannot be used with units, which the daemon watches by itself: remove it")
	}
	if style, ok := given["hook-style"]; ok && d.HookStyle != StyleMurakumo && d.HookStyle != StylePlain {
		l.Problem(style.Place, style.Key, "cannot be used with units, which have their own order: use plain, or remove it")
	}
}

// checkSharedUnits finds units that two aliases would start and stop, and a fence that a stop of the
// daemon would set off.
func (l *loader) checkSharedUnits(c *Config) {
	owner := map[string]string{}
	for i, a := range c.Aliases {
		v := l.aliasAt[i].Get("units")
		if v == nil {
			continue
		}
		d := c.entry(a).duty
		for _, unit := range d.Units {
			full, _ := unitname.Full(unit)
			if other, taken := owner[full]; taken {
				l.Problem(v.Place, "alias.units", "%s is a unit of %s already: a unit can follow one service only", unit, other)
			}
			owner[full] = a.Name
		}
		if fence := l.aliasAt[i].Get("fence"); fence != nil && d.Fence && c.OnStop == Keep {
			l.Problem(fence.Place, "alias.fence", "cannot be used with on-stop: keep, because each stop of the daemon would reset this host: remove one of them")
		}
	}
}
