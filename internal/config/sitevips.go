package config

import (
	"maps"
	"slices"
	"strings"

	"murakumo/internal/config/schema"
	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/definition"
)

// This file has the virtual IPs of a service in several sites. Other packages see only those of this host's site.

// vipsForm is the form of the key vip: the addresses, or a mapping with those of each site.
var vipsForm = form[Duty]{
	read: func(l *loader, v tree.Value, d *Duty) {
		if v.Kind == tree.Mapping {
			l.readSiteVIPs(v, d)
		} else {
			vipList.read(l, v, &d.VIPs)
		}
	},
	print: func(d *Duty) *tree.Node {
		if d.SiteVIPs == nil {
			return vipList.print(&d.VIPs)
		}
		return tree.Map(d.sites(), func(site string) (string, *tree.Node) { return site, vipList.print(new(d.SiteVIPs[site])) })
	},
	schema: func() schema.Schema { return schema.Either(vipList.schema(), schema.Map(vipList.schema())) },
	values: vipList.values + "; or these for each site",
	keep:   func(to, from *Duty) { to.VIPs, to.SiteVIPs = from.VIPs, from.SiteVIPs },
}.comparedAs(func(d *Duty) string { return prefixesOf(&d.VIPs) })

// sites returns those that have virtual IPs in the file, sorted.
func (d *Duty) sites() []string { return slices.Sorted(maps.Keys(d.SiteVIPs)) }

// readSiteVIPs reads a mapping by site, and chooses the addresses of this host.
func (l *loader) readSiteVIPs(v tree.Value, d *Duty) {
	d.SiteVIPs = map[string][]VIP{}
	l.Each(v, "a mapping", func(name tree.Item, v tree.Value) {
		site := catalog.LowerName(name.Text)
		if err := catalog.ValidSite(site); err != nil {
			l.Problem(name.Node.Place, v.Key, "%s", err)
			return
		}
		if _, isRepeated := d.SiteVIPs[site]; isRepeated {
			l.Problem(name.Node.Place, v.Key, "the site %s is given twice", site)
		}
		var vips []VIP
		if v.Kind == tree.Null {
			l.Problem(name.Node.Place, v.Key, "has no address: expected %s", vipForm)
		} else if v.Kind != tree.Broken {
			vipList.read(l, v, &vips)
		}
		d.SiteVIPs[site] = vips
	})
	own, hasEntry := d.SiteVIPs[l.site]
	switch {
	case len(v.Fields) == 0:
		l.Problem(v.Place, v.Key, "has no site: expected one such as {fra: 10.0.0.100/24}")
	case hasEntry:
		d.VIPs = own
	case len(d.SiteVIPs) == 0: // each name has had its message
	case l.site == "" && l.partial: // the init-script may name the site
		d.VIPs = d.SiteVIPs[d.sites()[0]]
	case l.site == "":
		l.Problem(v.KeyAt, v.Key, "has an address for each site, and this host is in none: add a line such as `site: %s` beside host", d.sites()[0])
	default:
		l.Problem(v.KeyAt, v.Key, "has no address for %s, the site of this host, only for %s: add one, or correct site", l.site, strings.Join(d.sites(), ", "))
	}
}

// keepSite fits a reloaded duty to the site in which the daemon has started. was is nil for a new duty.
func (d *Duty) keepSite(site string, was *Duty) {
	switch own, hasEntry := d.SiteVIPs[site]; {
	case d.SiteVIPs == nil:
	case hasEntry:
		d.VIPs = own
	case was != nil && len(was.VIPs) > 0:
		vipsForm.keep(d, was)
	default:
		d.SiteVIPs = nil
	}
}

// addSiteVIPs lets hosts compare their virtual IPs site by site. Between two hosts with a site, the plain key only
// shows that both have some. A host without a site still compares its own with theirs, and so do hosts without a mapping
// whose sites share a subnet.
func (d *definer) addSiteVIPs(site string, duty Duty) {
	const key = "vip"
	plain, hasVIPs := d.Settings[key]
	if site == "" || !hasVIPs {
		return
	}
	plain.Hashes += definition.Hash(d.secrets, key, "by site")
	d.Settings[key] = plain
	all := duty.SiteVIPs
	if all == nil {
		all = map[string][]VIP{site: duty.VIPs}
		for _, v := range duty.VIPs {
			d.setText(d.addPart(subnetPart+v.Prefix.Masked().String(), "")(key), prefixesOf(&duty.VIPs))
		}
	}
	for site, vips := range all {
		d.setText(d.addPart(sitePart+site, "")(key), prefixesOf(&vips))
	}
}

// These begin the parts of a definition that are about one site, and about one subnet.
const (
	sitePart   = "site:"
	subnetPart = "subnet:"
)
