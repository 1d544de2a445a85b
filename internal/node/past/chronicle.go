package past

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
)

// This file keeps a copy of all journals while a page is open. Hosts send only what is new: their
// replies take the same way as heartbeats.

const (
	// maxCopied is how many entries all hosts together send at first.
	maxCopied = call.AtOnce * maxPast
	// copiesKept is after how long without a reader the copies are dropped.
	copiesKept = time.Minute
	// chronicleKept is how long a chronicle counts if no journal has news.
	chronicleKept = 20 * time.Second
	// restFactor × the time that a chronicle took to make passes before the next one: a page must not keep a core busy.
	restFactor = 10
)

type newsArgs struct {
	After journal.Cursor `json:"after"`
	Limit int            `json:"limit"`
}

type newsReply struct {
	Now     time.Time       `json:"now"`
	Entries []journal.Entry `json:"entries"`
	Next    journal.Cursor  `json:"next"`
	Whole   bool            `json:"whole,omitempty"`
}

func (c *Past) handleNews(_ context.Context, _ netip.Addr, args newsArgs) newsReply {
	n := newsReply{Now: time.Now()}
	n.Entries, n.Next, n.Whole = c.Journal.After(args.After, min(max(args.Limit, 1), maxPast))
	return n
}

// journals are the copies, with the chronicle that was made of them.
type journals struct {
	mu        sync.Mutex // held while this node asks
	copies    map[netip.Addr]*journalCopy
	chronicle why.Chronicle
	sources   string        // differs if the chronicle would
	took      time.Duration // to make it
	drop      *time.Timer
}

// journalCopy has the times of its host's clock.
type journalCopy struct {
	entries []journal.Entry
	next    journal.Cursor
}

// Chronicle returns what happened on all hosts. The result is shared: do not change it.
func (c *Past) Chronicle(ctx context.Context) why.Chronicle {
	j := &c.journals
	j.mu.Lock()
	defer j.mu.Unlock()
	if time.Since(j.chronicle.Made) < min(restFactor*j.took, chronicleKept) {
		return j.chronicle
	}
	j.keep(roster.Hosts(c.View(), nil))
	nodes := c.nodes(roster.Service{})
	askNodes(ctx, c, nodes, func(ctx context.Context, n *why.Node) call.Reply[newsReply] {
		held := cmp.Or(j.copies[n.Address], &journalCopy{}) // the node may have joined this moment
		return c.updateCopy(ctx, n, held, min(maxPast, maxCopied/len(j.copies)))
	})
	sources := ""
	for _, n := range nodes {
		if held := j.copies[n.Address]; held != nil {
			sources += fmt.Sprintln(n.Address, uint8(n.Missing), held.next)
		}
	}
	if sources != j.sources || time.Since(j.chronicle.Made) >= chronicleKept {
		j.sources, j.chronicle = sources, why.Chart(c.inquiry(ctx, nodes, "", time.Time{}))
		j.took = time.Since(j.chronicle.Made)
	}
	return j.chronicle
}

// keep keeps a copy for each of these hosts, for a while. The caller holds mu.
func (j *journals) keep(hosts []roster.Host) {
	before := j.copies
	j.copies = map[netip.Addr]*journalCopy{}
	for _, h := range hosts {
		j.copies[h.Address] = cmp.Or(before[h.Address], &journalCopy{})
	}
	if j.drop != nil {
		j.drop.Stop()
	}
	j.drop = time.AfterFunc(copiesKept, func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.copies, j.chronicle = nil, why.Chronicle{}
	})
}

// updateCopy asks a node for what the copy of its journal lacks, and gives the node that journal.
func (c *Past) updateCopy(ctx context.Context, n *why.Node, held *journalCopy, limit int) call.Reply[newsReply] {
	if len(held.entries) > 2*limit {
		held.next = journal.Cursor{}
	}
	reply := newsRequest.Reach(ctx, c.Peers, n.Address, newsArgs{After: held.next, Limit: limit})
	if !reply.OK() {
		return reply
	}
	got := reply.Value
	if got.Whole {
		held.entries = nil
	}
	held.entries, held.next = append(held.entries, got.Entries...), got.Next
	n.Journal = slices.Clone(held.entries)
	n.Correct(reply.ClockAhead)
	return reply
}
