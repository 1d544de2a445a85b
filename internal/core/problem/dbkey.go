package problem

import "net/netip"

// Problems with the key of a database.
var (
	KeyLacking = Define[KeyOf](Row{
		Code: "lacks-database-key", Kind: KindDatabase, Severity: Warning, Effect: Stops,
		Explains: []Code{CheckFails.Code, Unfollowing.Code, "no-data"}, // the last one is in package dbreport
		Title:    "{host} lacks the key of {alias}", Reason: "it has no key in common with {peers}",
		Remedy: "If it should be a data host, give it the key from there. Otherwise remove {alias} from its files. Then run on {host}: systemctl reload murakumo",
	})
	KeyDiffers = Define[KeyOf](Row{
		Code: "other-database-key", Kind: KindDatabase, Severity: Warning,
		Title: "the primary of {alias} on {host} does not work with all hosts that publish it", Reason: "it has no key in common with {peers}",
		Remedy: "Give all data hosts the same key, and reload them. Remove {alias} from the files of other hosts.",
	})
	NoOwnKey = Define[Bystanders](Row{
		Code: "no-database-key", Kind: KindConfiguration, Severity: Info,
		Title: "each host with the auth-key can become a data host of {alias}", Reason: "hosts that are neither its data hosts nor voters: {count}",
		Remedy: "To keep them from its data, give the database its own key. On all data hosts, reload after each step: key: [auth-key, FILE], then [FILE, auth-key], then FILE",
	})
)

// The arguments of these problems.
type (
	// KeyOf is a database, and the hosts that have another key for it.
	KeyOf struct {
		Alias string
		Peers []netip.Addr
	}
	// Bystanders is a database, and how many hosts have no part in it.
	Bystanders struct {
		Alias string
		Count int
	}
)
