package postgres

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/lib/shell"
)

// This file decides which connections of a primary are replicas that follow it.
//
// A WAL sender goes on "streaming" to a host without power, also after that host has started again:
// the primary learns the truth only from its next TCP retransmission, which can be half a minute
// away. If the host joined the sync group then, commits would wait for a replica that is not there.
//
// A WAL sender that stands still is "streaming", too, and its replica has acknowledged all that was
// sent. So a replica is measured against the WAL of the primary, which is what commits wait for.

// stuckAfter is how long a replica may leave WAL unacknowledged without any progress, before it
// no longer counts as following.
const stuckAfter = 2 * time.Second

// sendersColumn returns the WAL senders that have caught up, as JSON.
const sendersColumn = `coalesce((SELECT json_agg(json_build_object('pid', pid, 'name', application_name,
 'flushed', flush_lsn::text, 'waits', flush_lsn IS DISTINCT FROM sent_lsn,
 'unsent', CASE WHEN NOT pg_is_in_recovery() THEN sent_lsn < pg_current_wal_flush_lsn() END,
 'applied', replay_lsn::text, 'unapplied', replay_lsn IS DISTINCT FROM sent_lsn))::text
 FROM pg_stat_replication WHERE state = 'streaming'), '[]')`

// walSender is a row of sendersColumn.
type walSender struct {
	PID     int    `json:"pid"`
	Name    string `json:"name"`
	Flushed string `json:"flushed"`
	// Waits reports that the replica has not acknowledged all that was sent.
	Waits bool `json:"waits"`
	// Unsent reports that a primary has flushed WAL that it has not sent to this replica.
	Unsent bool `json:"unsent"`
}

// senderPosition is how far the replica of a WAL sender has acknowledged.
type senderPosition struct {
	pid     int
	flushed string
}

// senderTracker remembers since when each WAL sender has waited at the same position.
type senderTracker struct {
	mu           sync.Mutex
	waitingSince map[senderPosition]time.Time
}

// replicas returns the hosts that follow a timeline, from the value of sendersColumn. It also returns
// the senders of that timeline that have made no progress since the poll before. They are known
// before stuckAfter, so an outage has its cause from its beginning.
func (tr *senderTracker) replicas(column string, timeline uint64, now time.Time) (hosts []netip.Addr, stuck []walSender, err error) {
	var senders []walSender
	if err := json.Unmarshal([]byte(column), &senders); err != nil {
		return nil, nil, fmt.Errorf("read the WAL senders: %w", err)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	before := tr.waitingSince
	tr.waitingSince = map[senderPosition]time.Time{}
	isServed := map[string]bool{}
	for _, sender := range senders {
		position := senderPosition{sender.PID, sender.Flushed}
		since, hasWaited := before[position]
		if !hasWaited {
			since = now
		}
		if sender.Waits || sender.Unsent {
			tr.waitingSince[position] = since
		}
		host, followed, ok := parseReplicaName(sender.Name)
		if !ok || followed != timeline {
			continue
		}
		if now.Sub(since) < stuckAfter {
			hosts = append(hosts, host)
		}
		if hasWaited {
			stuck = append(stuck, sender)
		} else {
			isServed[sender.Name] = true
		}
	}
	hasReconnected := func(sender walSender) bool { return isServed[sender.Name] }
	return hosts, slices.DeleteFunc(stuck, hasReconnected), nil
}

// stalledSenders returns [database.Status.Unsent]: the stuck senders that are the cause themselves.
// Such a sender is stopped, or sends nothing although its replica has acknowledged all that it got.
func stalledSenders(stuck []walSender, isStopped func(pid int) bool) problem.Faults {
	var pids []string
	for _, sender := range stuck {
		if !sender.Waits || isStopped(sender.PID) {
			pids = append(pids, strconv.Itoa(sender.PID))
		}
	}
	if pids == nil {
		return nil
	}
	slices.Sort(pids)
	return sendersStall.With(processList{PIDs: shell.Trusted(strings.Join(pids, " "))})
}

// isStoppedProcess reports whether a signal or a debugger has stopped a process.
func isStoppedProcess(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have ended
	return strings.Contains(string(status), "\nState:\tT") || strings.Contains(string(status), "\nState:\tt")
}

// pendingAcks returns [database.Status.PendingAcks], from the value of sendersColumn: how far the
// members of the group have acknowledged, unless enough of them have acknowledged everything. With
// remote_apply, only what they have applied counts.
func pendingAcks(column string, group database.SyncGroup, synchronousCommit string) string {
	var senders []struct {
		walSender
		Applied   string `json:"applied"`
		Unapplied bool   `json:"unapplied"`
	}
	if json.Unmarshal([]byte(column), &senders) != nil {
		return ""
	}
	var positions []string
	complete := 0
	for _, sender := range senders {
		if synchronousCommit == "remote_apply" {
			sender.Flushed, sender.Waits = sender.Applied, sender.Unapplied
		}
		switch host, _, _ := parseReplicaName(sender.Name); {
		case !group.Has(host):
		case sender.Waits || sender.Unsent:
			positions = append(positions, sender.Flushed)
		default:
			complete++
		}
	}
	if complete >= group.Acks {
		return ""
	}
	slices.Sort(positions)
	return strings.Join(positions, " ")
}
