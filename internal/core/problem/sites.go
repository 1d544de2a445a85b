package problem

import "murakumo/internal/lib/shell"

// OfSite is a service with a site. The catalog admits only plain words as names of sites.
type OfSite struct {
	Alias string
	Site  shell.Trusted
}

// SiteNeeded is about a database that the other sites cannot keep without one site.
var (
	SiteNeeded = Define[OfSite](Row{
		Code: "site-needed", Kind: KindDatabase, Severity: Warning,
		Title: "the other sites cannot keep {alias} without {site}", Reason: "it has the quorum and every copy of the data",
		Remedy: "Add a data host in another site. Then spread the voters over three sites, or write sites: disaster-recovery. To see what else needs the site: mrkmctl why {site}",
	})
	SiteHasQuorum = SiteNeeded.If("another site has a copy that should take over", Row{
		Reason: "they have a copy of the data, but too few voters",
		Remedy: "Spread the voters over three sites. If a person should decide about the loss of {site}, write sites: disaster-recovery.",
	})
)
