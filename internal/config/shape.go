package config

import (
	"murakumo/internal/config/tree"
	"murakumo/internal/core/catalog"
)

// shapes is the form of the key sites.
var shapes = choice([]string{catalog.Zones.String(), catalog.DisasterRecovery.String()}, catalog.Zones, catalog.DisasterRecovery)

// checkShape finds a database that cannot keep what its key sites promises.
func (l *loader) checkShape(v tree.Value, d *Database) {
	switch {
	case d.Sites == catalog.NoShape:
	case d.Kind == "redis" && d.Sites == catalog.Zones:
		l.Problem(v.KeyAt, v.Key, "Redis cannot do zones: WAIT counts every replica, also one in the site of the primary. "+
			"Remove the key. With one data host in each site, every replica is in another site without it")
	case d.Kind == "program" && d.Sites == catalog.Zones:
		l.Problem(v.KeyAt, v.Key, "a program cannot do zones: nothing proves that its commits wait for the replicas of another site. "+
			"Remove the key. With one data host in each site, every replica is in another site without it")
	case d.Family() == "program":
		l.Problem(v.KeyAt, v.Key, "this server cannot do disaster-recovery: it copies only from a primary, so nobody would take over "+
			"when a host of the other site has the newest data. Remove the key, and give the alias `priority: backup` at the second site")
	case d.Sites == catalog.Zones && d.Synchronous == 0:
		l.Problem(v.KeyAt, v.Key, "with zones, a commit waits for a replica in another site, and with synchronous: 0 for none: remove one of them")
	}
}

// checkShapeHasSite finds a database that goes by sites, on a host that is in none.
func (l *loader) checkShapeHasSite(c *Config) {
	for i, a := range c.Aliases {
		if d := c.Duty(a.Name); c.Site == "" && d != nil && d.Database != nil && d.Database.Sites != catalog.NoShape {
			kind := d.Database.Kind
			l.Problem(l.aliasAt[i].Get(kind).Get("sites").Place, "alias."+kind+".sites", "needs the site of this host: add a line such as `site: fra` beside host")
		}
	}
}
