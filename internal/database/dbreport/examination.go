package dbreport

import (
	"fmt"
	"net/netip"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/hba"
)

// Examination is the result of a search for faults that do not show in normal operation. No failover
// waits for it. Hosts send it to each other, and the API returns it.
type Examination struct {
	Alias   string `json:"alias"`
	Version string `json:"version"` // "": the server was not examined, or reports none
	// Server is the name of the server's software, such as [MariaDB]; "": unknown.
	Server string `json:"server,omitempty"`
	// Error is why the server could not be examined.
	Error   string `json:"error,omitempty"`
	Primary bool   `json:"primary"`
	// Repairable reports that a repair can remove transactions that a new primary lacks.
	Repairable bool `json:"repairable"`
	// Durable reports that confirmed transactions are on disk.
	Durable bool `json:"durable"`
	// Unsafe are the settings that can lose confirmed transactions in a takeover.
	Unsafe []Unsafe `json:"unsafe,omitempty"`
	// Overridden are the operator's settings that the daemon replaces, with their files.
	Overridden []string `json:"overridden,omitempty"`
	// Mistake is what is wrong with a running server, mostly with its configuration.
	Mistake problem.Faults `json:"mistake_faults,omitempty"`
	// Audit are the tables, accounts and roles of a primary with which confirmed rows can be lost.
	Audit problem.Faults `json:"audit_faults,omitempty"`
	// Overrides are lines in a file of the daemon that hide a setting of the operator.
	Overrides []Override `json:"overrides,omitempty"`
	// Settings should be the same on all hosts.
	Settings Settings `json:"settings,omitzero"`
	// Has reports for each dependency of the data, such as "the locale de_DE.UTF-8", whether it is
	// installed on the host.
	Has map[string]bool `json:"has,omitempty"`
	// Collations has the host's version of each collation that the data use.
	Collations map[string]string `json:"collations,omitempty"`
	// Limits are the settings that must be at least as high on a replica as on its primary.
	Limits map[string]int `json:"limits,omitempty"`
	// Lowered are the limits that a primary's configuration files set below their running values. A
	// move cannot bring them into effect.
	Lowered []string `json:"lowered,omitempty"`
	// Delay is the configured apply delay of a replica, if a takeover has to wait for it.
	Delay time.Duration `json:"delay,omitempty"`
	// Archive is the log file that could not be archived.
	Archive string `json:"archive,omitempty"`
	// Slots are the replication slots. Each keeps the log until its consumer has read it.
	Slots []Slot `json:"slots,omitempty"`
	// Access are the rules that admit remote clients, if replication does not carry them.
	Access []string `json:"access,omitempty"`
	// Rules decide which remote clients get in.
	Rules hba.Rules `json:"rules,omitzero"`
	// Free and Size are in bytes. They describe the disk of the data or of the log, whichever is fuller.
	Free uint64 `json:"free"`
	Size uint64 `json:"size"`
	// Earlier are the directories with old data that copies have replaced.
	Earlier []string `json:"earlier,omitempty"`
	// NoRoom is why the disks have no room for the next copy, with the numbers.
	NoRoom string `json:"no_room,omitempty"`
	// NoRoomFaults are the faults behind NoRoom, if more free space would not help.
	NoRoomFaults problem.Faults `json:"no_room_faults,omitempty"`
	// CutCostsCopy reports that a primary which was cut off during a commit needs a copy.
	CutCostsCopy bool `json:"cut_costs_copy,omitempty"`

	// The daemon fills in the remaining fields.

	// Held is when the server was seen to have what hosts compare.
	Held Period `json:"held,omitzero"`
	// MayDiffer is the key may-differ of the host.
	MayDiffer []string `json:"may_differ,omitempty"`
	// FailsClients is why a primary fails clients that the last primary served.
	FailsClients string `json:"fails_clients,omitempty"`
	// Crowded is why the server refuses new connections, with the numbers. Refusals says since when.
	Crowded  string            `json:"crowded,omitempty"`
	Refusals database.Hardship `json:"refusals,omitzero"`
	// LockWaits are the clients that wait for a lock. Locked is set, too, if that is a lock on all tables.
	LockWaits LockWaits `json:"lock_waits,omitzero"`
	Locked    *Lock     `json:"locked,omitempty"`
	// ClientErrors are those that the server has counted.
	ClientErrors database.ClientErrors `json:"client_errors,omitzero"`
	// MistakeText is Mistake as a sentence. Hosts of 0.12 read it.
	MistakeText string `json:"mistake,omitempty"`
	// ErrorFaults are the faults behind Error.
	ErrorFaults problem.Faults `json:"error_faults,omitempty"`
	// Closed are the servers of other hosts that this host could not follow.
	Closed []Closed `json:"closed,omitempty"`
	// OrphanedCommits explains that the primary lacks confirmed commits of this host, and what to do.
	OrphanedCommits string `json:"keeps,omitempty"`
	// Unready, Waits and Blocked repeat the [Summary], for the API.
	Unready string `json:"unready,omitempty"`
	Waits   string `json:"waits,omitempty"`
	Blocked bool   `json:"blocked,omitempty"`
}

// SetNoRoom records why the next copy would lack room, unless err is nil.
func (x *Examination) SetNoRoom(err error) {
	if err != nil {
		x.NoRoom = err.Error()
		x.NoRoomFaults = problem.FaultsIn(err)
	}
}

// Examinations has one examination for each database of a host.
type Examinations []Examination

// Of returns the examination of an alias, the zero value if there is none.
func (all Examinations) Of(alias string) Examination {
	for _, x := range all {
		if x.Alias == alias {
			return x
		}
	}
	return Examination{}
}

// RefusedBy returns why the examined host could not follow the given host as its primary. It returns
// "" if no obstacle is known.
func (x Examination) RefusedBy(host netip.Addr) string {
	for _, c := range x.Closed {
		if c.Host == host {
			return c.Error
		}
	}
	return ""
}

// Closed is a host whose server refuses a replica's connection. Primary reports that this server is
// the primary now.
type Closed struct {
	Host    netip.Addr `json:"host"`
	Error   string     `json:"error"`
	Primary bool       `json:"primary,omitempty"`
	// Faults are those behind Error, if the driver knows them.
	Faults problem.Faults `json:"faults,omitempty"`
	// TimedOut reports that the server has not responded, so it may only be busy. Only the host that has tried knows it.
	TimedOut bool `json:"-"`
}

// Slot is a replication slot.
type Slot struct {
	Name    string `json:"name"`
	Logical bool   `json:"logical,omitempty"` // for subscribers, not for a replica
	Idle    bool   `json:"idle,omitempty"`    // nobody reads it
	Synced  bool   `json:"synced,omitempty"`  // a replica has copied it itself, and nobody can use or delete it there
	Lost    bool   `json:"lost,omitempty"`    // the server has deleted log that the slot needs
	Kept    uint64 `json:"kept"`              // bytes of the log
}

// Setting is one setting of a server.
type Setting struct {
	Name, Value string
	File        string // the option file that has the setting, or another origin; "": none
}

// String returns the setting as the option file has it, with the file.
func (s Setting) String() string {
	if s.File == "" {
		return fmt.Sprintf("%s = %s", s.Name, s.Value)
	}
	return fmt.Sprintf("%s = %s (%s)", s.Name, s.Value, s.File)
}

// Override is a value that hides a setting of the operator.
type Override struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	Hides string `json:"hides"`         // with its value and its origin
	Own   bool   `json:"own,omitempty"` // the daemon is known to have written it, and removes it again
}

// Unsafe is a [Setting] as hosts send it.
type Unsafe struct {
	Name string `json:"name"`
	Text string `json:"text"` // with its value and its origin
}

func (u Unsafe) String() string { return u.Text }

// AddUnsafe appends settings to Unsafe.
func (x *Examination) AddUnsafe(all ...Setting) {
	for _, s := range all {
		x.Unsafe = append(x.Unsafe, Unsafe{Name: s.Name, Text: s.String()})
	}
}
