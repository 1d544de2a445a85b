package past

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/roster"
	"murakumo/internal/core/sighting"
	"murakumo/internal/lib/wake"
	"murakumo/internal/report/journal"
	"murakumo/internal/report/why"
)

// This file gathers the past. A host takes the stored outages that it lacks from a few others, judges the
// rest from the logs of all, and stores what is over. It does so when somebody asks, and a keeper also after each change.

const (
	// keepers is how many hosts that are: the living ones with the lowest addresses.
	keepers = 5
	// announceAfter is the time from an entry until its host tells the keepers. All entries of that time share a request.
	announceAfter = sighting.Settling + time.Second/2
	// keeperRest is the least time between two rounds of a keeper.
	keeperRest = 5 * time.Second
	// maxCopies bounds the replies that one host's outages take.
	maxCopies = 64
)

// The times in arguments are those of the sender, whose clock shows Now.
type (
	sightingsArgs struct {
		Now time.Time `json:"now"`
		sighting.Extract
	}
	sightingsReply struct {
		Now time.Time    `json:"now"`
		Log sighting.Log `json:"log"`
	}
	outagesArgs struct {
		Now time.Time `json:"now"`
		sighting.Lack
	}
	outagesReply struct {
		Now time.Time `json:"now"`
		sighting.Copy
	}
)

// aheadOf returns how far our clock is ahead of one that showed a time when a request was sent, or a little less: a request takes time.
func aheadOf(sent time.Time) time.Duration { return time.Since(sent) - call.Timeout }

func (c *Past) handleSightings(_ context.Context, _ netip.Addr, args sightingsArgs) *sightingsReply {
	now, x := time.Now(), args.Shifted(aheadOf(args.Now))
	return &sightingsReply{now, c.Sightings.Read(c.Journal, c.View().Self(), x, now)}
}

func (c *Past) handleOutages(_ context.Context, _ netip.Addr, args outagesArgs) outagesReply {
	reply, lack := outagesReply{Now: time.Now()}, args.Shifted(aheadOf(args.Now))
	c.Journal.Outages.Use(func(a *sighting.Archive) { reply.Copy = a.Copy(lack) })
	return reply
}

// AnnounceChanges tells the keepers when the journal has new entries, until ctx is done.
func (c *Past) AnnounceChanges(ctx context.Context) error {
	added := wake.New()
	defer c.Journal.Follow(func(journal.Entry) { added.Set() })()
	added.Set() // the start
	for {
		select {
		case <-added:
		case <-ctx.Done():
			return nil
		}
		select {
		case <-time.After(announceAfter):
		case <-ctx.Done():
			return nil
		}
		c.Journal.Outages.Use(func(*sighting.Archive) {}) // the file follows a step of the clock
		hosts := answering(c.nodes(roster.Service{}))
		slices.SortFunc(hosts, netip.Addr.Compare)
		asking, cancel := context.WithTimeout(ctx, call.Timeout)
		changedRequest.AskAll(asking, c.Peers, hosts[:min(len(hosts), keepers)], call.Nothing{})
		cancel()
	}
}

// KeepOutages stores the outages that are over when a host announces a change, until ctx is done.
func (c *Past) KeepOutages(ctx context.Context) error {
	for {
		select {
		case <-c.Announced:
		case <-ctx.Done():
			return nil
		}
		c.recall(ctx, c.nodes(roster.Service{}), "", time.Now())
		select {
		case <-time.After(keeperRest):
		case <-ctx.Done():
			return nil
		}
	}
}

// answering returns the hosts that are not known to be missing.
func answering(nodes []why.Node) (hosts []netip.Addr) {
	for _, n := range nodes {
		if n.Missing == 0 {
			hosts = append(hosts, n.Address)
		}
	}
	return hosts
}

// recall returns the past since a time. Causes that harmed no client are mostly those of the alias, unless
// that is "". It marks the nodes that do not answer.
func (c *Past) recall(ctx context.Context, nodes []why.Node, alias string, since time.Time) (past sighting.Past) {
	c.adoptOutages(ctx, nodes)
	x := sighting.Extract{Since: since, Alias: alias}
	c.Journal.Outages.Use(func(a *sighting.Archive) { x.Window = a.Window(answering(nodes)) })
	e := sighting.Evidence{Now: time.Now().UTC().Truncate(time.Millisecond)} // each log reaches at least until then
	var mu sync.Mutex                                                        // guards e
	askNodes(ctx, nodes, func(ctx context.Context, n *why.Node) {
		log, misses := c.askLog(ctx, n, x), false
		if c.Journal.Outages.Use(func(a *sighting.Archive) { misses = a.Misses(log, x.Window) }); misses {
			log = c.askLog(ctx, n, sighting.Extract{})
		}
		mu.Lock()
		defer mu.Unlock()
		if n.Missing == 0 {
			e.Logs = append(e.Logs, log)
		}
	})
	slices.SortFunc(e.Logs, func(a, b sighting.Log) int { return a.Host.Compare(b.Host) })
	why.NoteAbsent(&e, nodes)
	c.Journal.Outages.Use(func(a *sighting.Archive) {
		if ctx.Err() == nil { // otherwise the witnesses have not had their time
			a.File(e)
		}
		past = a.Past(e, since)
	})
	return past
}

// askLog returns the log of a node, with the times of our clock.
func (c *Past) askLog(ctx context.Context, n *why.Node, x sighting.Extract) sighting.Log {
	begin := time.Now()
	reply, _, err := sightingsRequest.Reach(ctx, c.Peers, n.Address, sightingsArgs{begin, x})
	if err != nil || reply == nil {
		c.noteNoResponse(n, begin)
		return sighting.Log{}
	}
	return reply.Log.Checked(n.Address, call.Ahead(reply.Now, begin))
}

// adoptOutages takes what this host lacks from two keepers, and from the last host: all keepers can be new.
func (c *Past) adoptOutages(ctx context.Context, nodes []why.Node) {
	hosts := answering(nodes)
	var lack sighting.Lack
	c.Journal.Outages.Use(func(a *sighting.Archive) { lack = a.Lack(hosts) })
	sources := slices.DeleteFunc(hosts, func(host netip.Addr) bool { return host == c.View().Self() })
	if slices.SortFunc(sources, netip.Addr.Compare); len(sources) > 3 {
		sources = slices.Delete(sources, 2, len(sources)-1)
	}
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	defer asking.Wait()
	for i, n := range nodes {
		if slices.Contains(sources, n.Address) {
			asking.Go(func() { c.adoptFrom(ctx, &nodes[i], lack) })
		}
	}
}

func (c *Past) adoptFrom(ctx context.Context, n *why.Node, lack sighting.Lack) {
	for i := range maxCopies {
		begin := time.Now()
		reply, _, err := outagesRequest.Reach(ctx, c.Peers, n.Address, outagesArgs{begin, lack})
		if err != nil && i == 0 && c.Gossip.Silence(n.Address) >= time.Since(begin)/2 { // do not wait for it again
			c.noteNoResponse(n, begin)
		}
		if err != nil || len(reply.Files) == 0 {
			return
		}
		offset := call.Ahead(reply.Now, begin)
		c.Journal.Outages.Use(func(a *sighting.Archive) { a.Adopt(reply.Copy, offset, time.Now()) })
		if lack.After = reply.Files[len(reply.Files)-1].Subject; !reply.HasMore {
			return
		}
	}
}
