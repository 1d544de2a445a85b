package postgres

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/database"
)

// This file decides which connections of a primary are replicas that follow it.
//
// A WAL sender goes on "streaming" to a host without power, also after that host has started again:
// the primary learns the truth only from its next TCP retransmission, which can be half a minute
// away. If the host joined the sync group then, commits would wait for a replica that is not there.

// stuckAfter is how long a replica may leave WAL unacknowledged without any progress, before it
// no longer counts as following.
const stuckAfter = 2 * time.Second

// sendersColumn returns the WAL senders that have caught up, as JSON.
const sendersColumn = `coalesce((SELECT json_agg(json_build_object('pid', pid, 'name', application_name,
 'flushed', flush_lsn::text, 'waits', flush_lsn IS DISTINCT FROM sent_lsn,
 'applied', replay_lsn::text, 'unapplied', replay_lsn IS DISTINCT FROM sent_lsn))::text
 FROM pg_stat_replication WHERE state = 'streaming'), '[]')`

// walSender is a row of sendersColumn.
type walSender struct {
	PID     int    `json:"pid"`
	Name    string `json:"name"`
	Flushed string `json:"flushed"`
	// Waits reports that the replica has not acknowledged all that was sent.
	Waits bool `json:"waits"`
}

// senderTracker remembers since when each WAL sender has waited at the same position.
type senderTracker struct {
	mu           sync.Mutex
	waitingSince map[walSender]time.Time
}

// replicas returns the hosts that follow a timeline, from the value of sendersColumn.
func (tr *senderTracker) replicas(column string, timeline uint64, now time.Time) ([]netip.Addr, error) {
	var senders []walSender
	if err := json.Unmarshal([]byte(column), &senders); err != nil {
		return nil, fmt.Errorf("read the WAL senders: %w", err)
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	before := tr.waitingSince
	tr.waitingSince = map[walSender]time.Time{}
	var hosts []netip.Addr
	for _, sender := range senders {
		since, hasWaited := before[sender]
		if !hasWaited {
			since = now
		}
		if sender.Waits {
			tr.waitingSince[sender] = since
		}
		host, followed, ok := parseReplicaName(sender.Name)
		if ok && followed == timeline && now.Sub(since) < stuckAfter {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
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
		case sender.Waits:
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
