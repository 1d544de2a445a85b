package problem

import "net/netip"

// Problems with the key of a database.
var (
	KeyLacking = Define[KeyOf](Row{
		Code: "lacks-database-key", Kind: KindDatabase, Severity: Warning, Effect: Stops, Firsthand: true,
		Explains: []Code{CheckFails.Code, Unfollowing.Code, "no-data"}, // the last one is in package dbreport
		Title:    "{host} lacks the key of {alias}", Reason: "it has no key in common with {peers}",
		Remedy: "If it should be a data host, give it the key from there. Otherwise remove {alias} from its files. Then run on {host}: systemctl reload murakumo",
	})
	KeyDiffers = Define[KeyOf](Row{
		Code: "other-database-key", Kind: KindDatabase, Severity: Warning,
		Title: "the primary of {alias} on {host} does not work with all hosts that publish it", Reason: "it has no key in common with {peers}",
		Remedy: "Give all data hosts the same key, and reload them. Remove {alias} from the files of other hosts.",
	})
	NoOwnKey = Define[Keyless](Row{
		Code: "no-database-key", Kind: KindConfiguration, Severity: Warning, Spread: Shared,
		Title: "each host with the auth-key can copy the data of {alias}", Reason: "it has no key in the file on {host}",
		Remedy: "Create a key, and copy its file to each data host: (umask 077; openssl rand -hex 16 >FILE). In the block of the database, " +
			"write key: [auth-key, FILE], then key: [FILE, auth-key], then key: FILE. Reload all data hosts after each step, while all servers run " +
			"and nothing is paused. No server restarts. To share the data with all hosts on purpose, write key: auth-key",
	})
)

// The arguments of these problems.
type (
	// KeyOf is a database, and the hosts that have another key for it.
	KeyOf struct {
		Alias string
		Peers []netip.Addr
	}
	// Keyless is a database without a key.
	Keyless struct{ Alias string }
)
