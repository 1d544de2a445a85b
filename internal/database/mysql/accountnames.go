package mysql

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"net/netip"
	"strings"

	"murakumo/internal/database"
)

// This file derives the names and passwords of the daemon's accounts.

// sharedAccount is the account with which other hosts copy and fetch data. It belongs to no timeline.
const sharedAccount = "murakumo"

// daemonAccount is the daemon's account on its own host. It depends neither on root's password nor
// on the accounts that packages create.
const daemonAccount = "murakumo_local"

// serverID returns the server_id of a host, which is also part of its account names. A MySQL
// account name has no room for an IPv6 address.
func serverID(h netip.Addr) uint32 {
	h = h.Unmap()
	if h.Is4() {
		b := h.As4()
		return binary.BigEndian.Uint32(b[:])
	}
	return crc32.ChecksumIEEE(h.AsSlice()) | 1 // 0 is no valid server_id
}

// accountOf returns the account with which a host follows a timeline. A replica that knows another
// timeline cannot log in, and only members of the sync group have an account that acknowledges
// commits.
func accountOf(h netip.Addr, timeline uint64, confirms bool) string {
	return fmt.Sprintf("%s-%d-%08x%s", sharedAccount, timeline, serverID(h), choose(confirms, "-confirm", ""))
}

// syncAccount returns the account of a member of the sync group.
func syncAccount(h netip.Addr, timeline uint64) string { return accountOf(h, timeline, true) }

// asyncAccount returns the account of a replica outside the sync group.
func asyncAccount(h netip.Addr, timeline uint64) string { return accountOf(h, timeline, false) }

// parseAccount is the inverse of accountOf. It returns timeline 0 for any other account.
func parseAccount(name string) (host uint32, timeline uint64, confirms bool) {
	rest, ok := strings.CutPrefix(name, sharedAccount+"-")
	rest, confirms = strings.CutSuffix(rest, "-confirm")
	if _, err := fmt.Sscanf(rest, "%d-%x", &timeline, &host); !ok || err != nil {
		return 0, 0, false
	}
	return host, timeline, confirms
}

// replicationPassword returns the password of the replication accounts. Replicas store it where
// other users can read it, so it differs from localPassword.
func replicationPassword(key string) secret { return passwordOf(key, "mysql replication") }

// localPassword returns the password of daemonAccount.
func localPassword(key string) secret { return passwordOf(key, "mysql login") }

// passwordOf derives a password from a cluster key. Password policies ask for characters of each
// class.
func passwordOf(key, purpose string) secret {
	return secret("Mk-" + hex.EncodeToString(database.Secret(key, purpose)[:12]))
}
