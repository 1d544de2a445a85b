package database

import (
	"fmt"
	"time"
)

// Examination is what can be wrong with a server without anybody noticing. Nobody looks at it during a failover.
type Examination struct {
	Version string
	Replica bool
	// Repairable reports that a repair can remove transactions.
	Repairable bool
	// Durable reports that the disk has what was confirmed.
	Durable bool
	// Unsafe are settings because of which confirmed transactions can be missing after a takeover.
	Unsafe []Setting
	// Overridden are settings of the operator, with their files, that have no effect because the daemon sets other values.
	Overridden []string
	// Mistake is what is wrong with a server that runs, mostly with its configuration; "": nothing.
	Mistake string
	// Crowded is why new clients are refused, with the numbers; "": they are not.
	Crowded string
	// Locked is the client that has locked all tables, so that writes of other clients wait; nil: no table is locked for long.
	Locked *Lock
	// Limits are settings that a replica needs at least as high as its primary.
	Limits map[string]int
	// Delay is how late a replica applies transactions on purpose, if a takeover has to wait for that.
	Delay time.Duration
	// Archive is the file that could not be archived; "": none.
	Archive string
	// Slots are the replication slots, which keep the log until it was read.
	Slots []Slot
	// Access are the rules that admit clients on other hosts, if a replica does not get them from its primary.
	Access []string
	// Free and Size are those of the file system with the least free part, of that of the data and that of the log.
	Free, Size uint64
	// Earlier are the folders with data that copies have replaced.
	Earlier []string
}

// Lock is a lock of a client on all tables.
type Lock struct {
	Connection string // the number of the connection, for KILL
	User       string
	Client     string // the host
	Seconds    int    // for which others wait
}

// Slot is a replication slot.
type Slot struct {
	Name    string
	Logical bool // for subscribers, not for a replica
	Idle    bool // nobody reads it
	Synced  bool // a replica has copied it itself, and nobody can use or delete it there
	Lost    bool // the server has deleted what it needs
	Kept    uint64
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
