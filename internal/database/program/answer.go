package program

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
)

// Answer is what a [Controller] reports about its server.
type Answer struct {
	Primary bool
	Timeline
	Missing  string     // NoTimeline or NoData if the data have no timeline, otherwise ""
	Offset   uint64     // PLACE in the manual
	Source   netip.Addr // the host that a replica receives from; invalid: none
	Replicas []Replica  // the hosts that receive from a primary
	Facts
	// NoWrites is why a primary refuses writes, even if another host would refuse them, too.
	// Programs have no line for it, and use Fault.
	NoWrites problem.Faults
	// Loading and BestEffort mean the same as in [database.Status]. Programs have no lines for them.
	// While the server loads, Missing is NoData.
	Loading    bool
	BestEffort string
	// WriteStamp means the same as in [database.Status], and Errors as in its Clients. Programs have no lines for them.
	WriteStamp string
	Errors     database.ErrorCount
	// Unidentified says for people what data with NoTimeline lack. Programs have no line for it.
	Unidentified string
	// Server and Version mean the same as in an examination. Programs have no lines for them.
	Server, Version string

	// Server.observe sets these fields.
	startedAt       time.Time // when the call began
	restarted       bool      // see hasRestarted
	timelineDeleted bool      // a client has deleted the timeline of a primary, and it is still valid
	trustedNumber   uint64    // see trust
}

func (a *Answer) hasTimeline() bool { return a.Missing == "" }

// setTimeline fills in a timeline that the data lack.
func (a *Answer) setTimeline(t Timeline) {
	a.Timeline = t
	a.Missing = ""
}

func (a Answer) history() database.History {
	position := database.Position{Timeline: a.number, Offset: a.Offset}
	return database.History{Position: position, Forks: a.forks}
}

// Facts are the optional parts of an answer. A program prints each fact on a line of its own, which
// begins with the name in quotes below.
type Facts struct {
	RunID       string         // "run": changes with each start of the server
	HistoryID   string         // "data": identifies the history of the data
	Sync        *SyncReplicas  // "waits": the replicas that writes wait for; nil: unknown
	LastWriteAt time.Time      // "newest": when the newest write was made
	Fault       problem.Faults // "fault": why the server cannot write
	// Unready, "unready", is why a promotion would probably fail. With an error, it is also why
	// nothing else is known.
	Unready problem.Faults
	Busy    problem.Faults // "busy": why the running server accepts no further connection
	Uptime  time.Duration  // "uptime": how long a busy server has been running; 0: unknown
}

// isSameRun reports whether two run IDs can belong to one run of the server. They are optional.
func isSameRun(a, b string) bool { return a == "" || b == "" || a == b }

// SyncReplicas are the replicas that a write waits for before it is confirmed.
type SyncReplicas struct {
	Acks  int          // how many have to acknowledge the write; NEED in the manual
	Hosts []netip.Addr // none: any replica counts
}

// Replica is a host with the offset that it has acknowledged.
type Replica struct {
	Host   netip.Addr
	Offset uint64
}

// factName matches the first word of a line with a fact.
var factName = regexp.MustCompile(`^[a-z][a-z-]*$`)

// parseFacts reads the facts of an answer, and returns the other lines. It skips unknown facts:
// during an upgrade, the program is newer than the daemon.
func (f *Facts) parseFacts(text string) (rest string, err error) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		var invalid error
		switch name {
		case "run":
			f.RunID = value
		case "fault":
			f.Fault = parseFault(printedFault, value)
		case "unready":
			f.Unready = parseFault(printedUnready, value)
		case "data":
			f.HistoryID = value
		case "busy":
			f.Busy = parseFault(printedBusy, value)
		case "uptime":
			f.Uptime, invalid = time.ParseDuration(value + "s")
		case "newest":
			var seconds int64
			seconds, invalid = strconv.ParseInt(value, 10, 64)
			f.LastWriteAt = time.Unix(seconds, 0)
		case "waits":
			f.Sync, invalid = parseSyncReplicas(strings.Fields(value))
		case "primary", "replica", NoTimeline, NoData:
			rest += line
		default:
			if !factName.MatchString(name) {
				rest += line
			}
		}
		if invalid != nil {
			return "", fmt.Errorf("%q is wrong: %w", strings.TrimSpace(line), invalid)
		}
	}
	return rest, nil
}

// words returns the arguments NEED REPLICA…, and nothing for nil.
func (r *SyncReplicas) words() (words []string) {
	if r == nil {
		return nil
	}
	words = []string{strconv.Itoa(r.Acks)}
	for _, h := range r.Hosts {
		words = append(words, h.String())
	}
	return words
}

func parseSyncReplicas(words []string) (*SyncReplicas, error) {
	if len(words) == 0 {
		return nil, errors.New("NEED is missing")
	}
	acks, err := strconv.Atoi(words[0])
	r := &SyncReplicas{Acks: acks}
	for _, word := range words[1:] {
		host, hostErr := netip.ParseAddr(word)
		r.Hosts = append(r.Hosts, host)
		err = errors.Join(err, hostErr)
	}
	return r, err
}

// parsePosition reads TIMELINE PLACE.
func (a *Answer) parsePosition(words []string) (err error) {
	if len(words) < 2 {
		return fmt.Errorf("TIMELINE and PLACE are missing")
	}
	if words[0] == NoTimeline || words[0] == NoData {
		a.Missing = words[0]
	} else {
		a.Timeline, err = ParseTimeline(words[0])
		if err != nil {
			return err
		}
	}
	a.Offset, err = strconv.ParseUint(words[1], 10, 64)
	if err != nil {
		return fmt.Errorf("PLACE is %q, not a whole number", words[1])
	}
	return nil
}

// parseHalt reads the answer to halt without its facts.
func (a *Answer) parseHalt(text string) (err error) {
	words := strings.Fields(text)
	err = a.parsePosition(words)
	if err == nil && len(words) > 2 {
		err = fmt.Errorf("there are more words than TIMELINE and PLACE")
	}
	return err
}

// parseStatus reads the answer to status without its facts.
func (a *Answer) parseStatus(text string) (err error) {
	first, rest, _ := strings.Cut(strings.TrimSpace(text), "\n")
	words := strings.Fields(first)
	if len(words) == 0 || words[0] != "primary" && words[0] != "replica" {
		return fmt.Errorf("the first word is neither primary nor replica")
	}
	a.Primary = words[0] == "primary"
	if err := a.parsePosition(words[1:]); err != nil {
		return err
	}
	if !a.Primary && len(words) > 3 {
		a.Source, err = netip.ParseAddr(words[3])
		if err != nil {
			return fmt.Errorf("SOURCE is %q, not an address", words[3])
		}
	}
	for line := range strings.Lines(rest) {
		host, offset, _ := strings.Cut(strings.TrimSpace(line), " ")
		var r Replica
		r.Host, err = netip.ParseAddr(host)
		if err == nil {
			r.Offset, err = strconv.ParseUint(strings.TrimSpace(offset), 10, 64)
		}
		if err != nil {
			return fmt.Errorf("%q is not the ADDRESS and the PLACE of a replica", strings.TrimSpace(line))
		}
		a.Replicas = append(a.Replicas, r)
	}
	return nil
}
