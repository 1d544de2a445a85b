package problem

import "murakumo/internal/lib/shell"

// UnheardSite is a site, or hosts, where an operator may have promoted a database.
type UnheardSite struct {
	Alias, Awaited string
	Database, Lost shell.Trusted
}

// SiteUnheard is the wait of a site that returns.
var SiteUnheard = Define[UnheardSite](Row{
	Code: "site-unheard", Kind: KindService, Severity: Warning, Effect: Blocks, Spread: Shared, Explains: []Code{NoLease.Code},
	Title: "{alias} does not start on {host} before it has heard {awaited}", Reason: "an operator may have promoted a host there",
	Remedy: "Restore the link. If {awaited} is gone, run on a host of {database}: mrkmctl promote {database} {lost}",
})
