package problem

import "time"

// This file has the rows about ranks.

var (
	RankLowered = Define[AliasDetail](Row{
		Code: "rank-lowered", Kind: KindService, Severity: Info, Journaled: true,
		Title: "a rank check of {alias} fails on {host}", Reason: "{detail}",
		Remedy: "That is right if the service runs on the active host only. Otherwise repair it on {host}, which can take over all the same.",
	})
	ActiveRankLowered = Define[AliasDetail](Row{
		Code: "active-rank-lowered", Kind: KindService, Severity: Warning, After: 10 * time.Second, Journaled: true,
		Title: "a rank check of {alias} fails on {host}, which is active", Reason: "{detail}",
		Remedy: "Repair the service on {host}, or that check. To see the ranks: mrkmctl why {alias}",
	})
	RankIgnored = Define[AliasDetail](Row{
		Code: "rank-ignored", Kind: KindConfiguration, Severity: Warning, After: 10 * time.Second,
		Title: "rank and rank-checks of {alias} have no effect on {host}", Reason: "{detail} has no rank",
		Remedy: "Give the alias a rank on all its hosts.",
	})
)
