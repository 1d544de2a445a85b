package database

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Role is what a host is for a database, in the words of operators and of the API.
type Role string

// The roles.
const (
	RolePrimary    Role = "primary"
	RoleReplica    Role = "replica"
	RoleHalted     Role = "halted" // it has data, and receives nothing
	RoleCopying    Role = "copying"
	RoleRepairing  Role = "repairing"
	RoleTakingOver Role = "taking over"
	RoleStopping   Role = "stopping"
	RoleEmpty      Role = "empty"
	RoleNotAdopted Role = "not adopted" // it has data, and the arbiter knows of no choice by an operator
	RoleOut        Role = "out"         // it needs a person
	RoleUnknown    Role = "unknown"     // the server was not looked at yet, or see Standing.Unread
	RoleUnusable   Role = "unusable"    // its programs or its directory are missing
)

// Is reports whether the role is one of these.
func (r Role) Is(some ...Role) bool { return slices.Contains(some, r) }

// CheckResult is that of the check beside a database.
type CheckResult string

// The results.
const (
	CheckGood CheckResult = "good"
	CheckBad  CheckResult = "bad"
)

// Summary is what a host has of a database, without asking its server. Its JSON is that of the
// question "databases", which earlier releases answer, too.
type Summary struct {
	Role Role `json:"role"`
	// Kind is the key of the configuration that describes the server.
	Kind string `json:"kind,omitempty"`
	// Adopted reports that an operator has chosen the data, as far as the host knows.
	Adopted bool `json:"chosen,omitempty"`
	// Why is what the host waits for, or what is wrong with its data.
	Why string `json:"why,omitempty"`
	// Unready is why a takeover by this host would probably fail.
	Unready string `json:"unready,omitempty"`
	// Foreign reports that the host has the data of another database.
	Foreign bool `json:"foreign,omitempty"`
	// Missing are the hosts for whose data a takeover waits. One of them is enough to go on.
	Missing []netip.Addr `json:"missing,omitempty"`
	// Newest is when the newest transaction of a host with Missing was committed; zero: nobody knows.
	Newest time.Time `json:"newest,omitzero"`

	// Of a primary: Acks hosts of Group have a transaction before its commit is confirmed, and
	// Confirming are those that follow now. Synchronous and Strict are what the configuration wants.
	Acks         int          `json:"need,omitempty"`
	SyncReplicas []netip.Addr `json:"group,omitempty"`
	Confirming   []netip.Addr `json:"confirming,omitempty"`
	Synchronous  int          `json:"synchronous"`
	Strict       bool         `json:"strict,omitempty"`
	// Needed reports that the primary still has confirmed transactions that no replica is known to have.
	Needed bool `json:"needed,omitempty"`

	// Earlier releases send none of the rest.

	// Down reports that the server does not run, and Starts that the daemon starts it without an
	// error so far. Behind reports that Unready ends when the replica has caught up, and Unwritable
	// that the disk of a primary takes no writes.
	Starts     bool `json:"starts,omitempty"`
	Down       bool `json:"down,omitempty"`
	Behind     bool `json:"behind,omitempty"`
	Unwritable bool `json:"unwritable,omitempty"`
	// NoWrites is why a primary refuses the writes of clients, and what to do.
	NoWrites string `json:"no_writes,omitempty"`
	// Read is the alias at which clients read; "": there is none.
	Read string `json:"read,omitempty"`
	// Timeline is the number of the promotion that the data are from, and Progress how far long work is.
	Timeline uint64    `json:"timeline,omitempty"`
	Progress *Progress `json:"progress,omitempty"`
	// Check is the result of the check beside the database; "": there is none.
	Check CheckResult `json:"check,omitempty"`
	// Unread reports that the host does not know whether an operator has chosen the data: the arbiter has not answered.
	Unread bool `json:"unread,omitempty"`
	// CopyError is why the last copy failed.
	CopyError string `json:"copy_error,omitempty"`
	// ApplyDelay is [State.ApplyDelay] in seconds.
	ApplyDelay float64 `json:"late,omitempty"`
	// RestartDue is what waits for a restart of the server, such as a setting or a new program.
	RestartDue string `json:"restart_due,omitempty"`
	// Source is the primary that a replica knows, and Others are the other data hosts.
	Source netip.Addr   `json:"source,omitzero"`
	Others []netip.Addr `json:"others,omitempty"`
}

// Blocked reports whether commits wait now, and with them the clients that write.
func (d Summary) Blocked() bool { return len(d.Confirming) < d.Acks }

// isAlone reports whether the commits of a primary should wait for replicas, and wait for none.
func (d Summary) isAlone() bool { return d.Role == RolePrimary && d.Synchronous > 0 && d.Acks == 0 }

// isLax reports whether strict does not count yet, because too few replicas have followed.
func (d Summary) isLax() bool { return d.Strict && d.Acks > 0 && d.Acks < d.Synchronous }

// Waits returns what is wrong with the replicas of a primary, "" if nothing is.
func (d Summary) Waits() string {
	switch {
	case d.isAlone():
		return "no replica confirms commits, so no other host takes over by itself"
	case d.Blocked():
		return fmt.Sprintf("commits wait: %d of %d necessary replicas follow", len(d.Confirming), d.Acks)
	case d.isLax():
		return fmt.Sprintf("strict: true does not count before %d replicas follow", d.Synchronous)
	}
	return ""
}
