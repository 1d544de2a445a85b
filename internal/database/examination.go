package database

import (
	"fmt"
	"net/netip"
	"time"
)

// Examination is what can be wrong with a server without anybody noticing. Nobody looks at it
// during a failover. Hosts send it to each other, and the API has it.
type Examination struct {
	Alias   string `json:"alias"`
	Version string `json:"version"` // "": the server was not examined, or does not tell
	// Error is why the server could not be examined.
	Error   string `json:"error,omitempty"`
	Primary bool   `json:"primary"`
	// Repairable reports that a repair can remove transactions that a new primary lacks.
	Repairable bool `json:"repairable"`
	// Durable reports that the disk has what was confirmed.
	Durable bool `json:"durable"`
	// Unsafe are settings because of which confirmed transactions can be missing after a takeover.
	Unsafe []Unsafe `json:"unsafe,omitempty"`
	// Overridden are settings of the operator, with their files, that the daemon replaces.
	Overridden []string `json:"overridden,omitempty"`
	// Mistake is what is wrong with a server that runs, mostly with its configuration.
	Mistake string `json:"mistake,omitempty"`
	// Crowded is why new clients are refused, with the numbers.
	Crowded string `json:"crowded,omitempty"`
	// Locked is the client that has locked all tables for long, so that other clients cannot write.
	Locked *Lock `json:"locked,omitempty"`
	// Overrides are lines in a file of the daemon that hide a setting of the operator.
	Overrides []Override `json:"overrides,omitempty"`
	// Settings should be the same on all hosts.
	Settings Settings `json:"settings,omitzero"`
	// Has reports for each thing that the data need, such as "the locale de_DE.UTF-8", whether the host has it.
	Has map[string]bool `json:"has,omitempty"`
	// Collations are the versions of the rules by which the host sorts the text of the data.
	Collations map[string]string `json:"collations,omitempty"`
	// Limits are settings that a replica needs at least as high as its primary. Earlier releases compare them.
	Limits map[string]int `json:"limits,omitempty"`
	// Lowered are the limits of a primary that its files set lower. No move brings them into effect.
	Lowered []string `json:"lowered,omitempty"`
	// Delay is how late a replica applies transactions on purpose, if a takeover has to wait for that.
	Delay time.Duration `json:"delay,omitempty"`
	// Archive is the file that could not be archived.
	Archive string `json:"archive,omitempty"`
	// Slots are the replication slots, which keep the log until it was read.
	Slots []Slot `json:"slots,omitempty"`
	// Access are the rules that admit clients on other hosts, if a replica does not get them from its primary.
	Access []string `json:"access,omitempty"`
	// Free and Size are the bytes of the fuller disk, of the data or of the log.
	Free uint64 `json:"free"`
	Size uint64 `json:"size"`
	// Earlier are the directories with data that copies have replaced.
	Earlier []string `json:"earlier,omitempty"`

	// The daemon adds the rest.

	// Closed are the servers of other hosts that this host could not follow.
	Closed []Closed `json:"closed,omitempty"`
	// OrphanedCommits says that this host has confirmed transactions which the primary lacks, and what to do.
	OrphanedCommits string `json:"keeps,omitempty"`
	// Unready, Waits and Blocked repeat the [Standing], for the API and for earlier releases.
	Unready string `json:"unready,omitempty"`
	Waits   string `json:"waits,omitempty"`
	Blocked bool   `json:"blocked,omitempty"`
}

// Examinations are those of one host.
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

// RefusedBy returns why the examined host could not follow another host if that became the
// primary; "": it could, or nobody knows.
func (x Examination) RefusedBy(host netip.Addr) string {
	for _, c := range x.Closed {
		if c.Host == host {
			return c.Error
		}
	}
	return ""
}

// Closed is a host whose server refuses a replica. Primary reports that it has the primary now.
type Closed struct {
	Host    netip.Addr `json:"host"`
	Error   string     `json:"error"`
	Primary bool       `json:"primary,omitempty"`
}

// Lock is a lock of a client on all tables.
type Lock struct {
	Connection string `json:"connection"` // its number, for KILL
	User       string `json:"user"`
	Client     string `json:"client"`  // the host
	Seconds    int    `json:"seconds"` // for which others wait
}

// Slot is a replication slot.
type Slot struct {
	Name    string `json:"name"`
	Logical bool   `json:"logical,omitempty"` // for subscribers, not for a replica
	Idle    bool   `json:"idle,omitempty"`    // nobody reads it
	Synced  bool   `json:"synced,omitempty"`  // a replica has copied it itself, and nobody can use or delete it there
	Lost    bool   `json:"lost,omitempty"`    // the server has deleted what it needs
	Kept    uint64 `json:"kept"`              // bytes of the log
}

// Setting is one of a server.
type Setting struct {
	Name, Value string
	File        string // the option file that has it, or another place; "": none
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
	Hides string `json:"hides"`         // with its value and its place
	Own   bool   `json:"own,omitempty"` // the daemon is known to have written it, and takes it back
}

// Unsafe is a [Setting] as hosts send it.
type Unsafe struct {
	Name string `json:"name"`
	Text string `json:"text"` // with its value and its place
}

func (u Unsafe) String() string { return u.Text }

// AddUnsafe adds settings to Unsafe.
func (x *Examination) AddUnsafe(all ...Setting) {
	for _, s := range all {
		x.Unsafe = append(x.Unsafe, Unsafe{s.Name, s.String()})
	}
}
