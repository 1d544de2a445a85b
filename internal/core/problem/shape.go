package problem

// Problems of a database with the key sites.
var (
	ZonesLackQuorum = Define[AliasDetail](Row{
		Code: "zones-lack-quorum", Kind: KindDatabase, Severity: Warning,
		Title: "{alias} has sites: zones, and cannot lose each site without a person", Reason: "{detail}",
		Remedy: "Place the voters in three sites, so that no site has half of them, and give each voter the key site. The command replace-voter moves a vote.",
	})
	WithoutSite = Define[OfAlias](Row{
		Code: "without-site", Kind: KindDatabase, Severity: Warning,
		Title:  "{host} has no site, so it counts as neither near nor far for {alias}",
		Remedy: "Write site and sites into its files as on the other data hosts, and restart murakumo there.",
	})
)
