package clientcheck

import (
	"net/netip"
	"slices"

	"murakumo/internal/config"
	"murakumo/internal/core/balance"
	"murakumo/internal/core/catalog"
)

// This file lets a standby test an active host in another site, which has other virtual IPs.

// farAddresses returns the virtual IPs of a host in another site, or nil. The poll only says which one is the first:
// a check can have a password, and goes to no address that the table lacks.
func farAddresses(v *catalog.View, alias string, host, first netip.Addr) (all []netip.Addr) {
	if !first.IsValid() || balance.DistanceOf(v.Site(), v.SiteOf(host)) != balance.Far {
		return nil
	}
	for _, e := range v.Name(alias).Of(host) {
		all = append(all, e.Addr)
	}
	i := slices.Index(all, first)
	if i < 0 {
		return nil
	}
	return slices.Insert(slices.Delete(all, i, i+1), 0, first)
}

// at returns the check for the virtual IPs of another site. Without any, or if that site has the same, it stays as it is.
func (c clientCheck) at(addresses []netip.Addr) clientCheck {
	if len(addresses) == 0 || addresses[0] == c.address() {
		return c
	}
	c.duty.VIPs = nil
	for _, a := range addresses {
		c.duty.VIPs = append(c.duty.VIPs, config.VIP{Prefix: netip.PrefixFrom(a, a.BitLen()), IsFar: true})
	}
	c.fingerprint = c.hash()
	return c
}

// checkOf returns what a series tests. The caller holds mu.
func (t *Tester) checkOf(alias string, s *series) clientCheck {
	c, has := t.checks[alias]
	if !has {
		return c
	}
	return c.at(s.far)
}
