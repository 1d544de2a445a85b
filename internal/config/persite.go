package config

import (
	"net/netip"
	"strings"

	"murakumo/internal/config/tree"
)

// readPerSite completes an alias that is active once in each site, and finds the keys that contradict that.
func (l *loader) readPerSite(given map[string]tree.Value, d *Duty) {
	if !d.PerSite {
		return
	}
	d.FollowDuty = true
	v := given["active-per"]
	dns, hasDNS := given["dns"]
	switch {
	case d.Database != nil:
		l.Problem(v.KeyAt, v.Key, "a database has one primary in the whole cluster: remove the key. For replicas in other sites, see the key sites")
	case d.Exclusive:
		l.Problem(v.KeyAt, v.Key, "exclusive promises one active host in the whole cluster: remove one of the two keys, or give each site an alias of its own")
	case d.Follows:
		l.Problem(v.KeyAt, v.Key, "with follow, the other tool chooses one host in the whole cluster: remove one of the two keys")
	case hasDNS && strings.EqualFold(strings.TrimSpace(dns.Text), "healthy"):
		l.Problem(dns.Place, dns.Key, "with active-per: site, DNS answers the active host of each site: remove the key, or give all healthy hosts another alias")
	case l.site == "" && !l.partial:
		l.Problem(v.KeyAt, v.Key, "needs the site of this host: add a line such as `site: fra` beside host")
	case d.sharesVIP():
		l.Problem(given["vip"].KeyAt, given["vip"].Key, "with active-per: site, each site needs addresses of its own, such as {fra: 10.0.0.100/24, ams: 10.1.0.100/24}")
	}
}

// sharesVIP reports whether hosts of two sites with this file would have the same virtual IP.
func (d *Duty) sharesVIP() bool {
	siteOf := map[netip.Addr]string{}
	for site, vips := range d.SiteVIPs {
		for _, v := range vips {
			if other, isTaken := siteOf[v.Prefix.Addr()]; isTaken && other != site {
				return true
			}
			siteOf[v.Prefix.Addr()] = site
		}
	}
	return d.SiteVIPs == nil && len(d.VIPs) > 0
}
