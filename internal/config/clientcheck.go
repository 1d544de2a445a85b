package config

import (
	"net/netip"
	"strconv"

	"murakumo/internal/check/expr"
	"murakumo/internal/config/tree"
)

// checkClientCheck finds a client check that does not test the virtual IP, or that harms the service.
func (l *loader) checkClientCheck(v tree.Value, d *Duty) {
	if d.ClientCheck == nil || len(d.VIPs) == 0 {
		return
	}
	var vips []netip.Addr
	for _, vip := range d.VIPs {
		vips = append(vips, vip.Prefix.Addr())
	}
	if name := d.ClientCheck.Elsewhere(vips); name != "" {
		l.Problem(v.Place, v.Key, "%s does not connect to the virtual IP: use a check with a port and without a host, or give a program the argument %v", name, vips[0])
		return
	}
	l.blockedByMySQL(v, d.ClientCheck, isLoopback) // it stands for the VIP; other hosts have had their warning
}

// movesByDefault returns MoveWhenUnreached for a file without that key. To move an exclusive service costs more, so it has to be asked for.
func (d Duty) movesByDefault() bool { return d.hasKnownAddress() && !d.Exclusive && !d.Follows }

// settleMoves sets what follows from the key move-when-unreached, or from its absence.
func (d *Duty) settleMoves(isGiven bool) {
	d.NoProbes = isGiven && !d.MoveWhenUnreached
	if !isGiven {
		d.MoveWhenUnreached = d.movesByDefault()
	}
}

func (a *aliasEntry) leavesMovesToDefault() bool { return a.unusualMoves() == "" && !a.duty.NoProbes }

// unusualMoves returns the key move-when-unreached, unless it has its default. A false that only ends the probes is no difference between hosts.
func (a *aliasEntry) unusualMoves() string {
	if a.duty.MoveWhenUnreached == a.duty.movesByDefault() {
		return ""
	}
	return strconv.FormatBool(a.duty.MoveWhenUnreached)
}

// SuitsClients reports whether the check of an alias is harmless and right as its client-check, too.
func SuitsClients(check string) bool {
	script, err := expr.Parse(check)
	return err == nil && script.OnlyReadsHTTP() && script.Elsewhere(nil) == ""
}
