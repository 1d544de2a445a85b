package past

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/gossip"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/report/why"
)

// maxPast is how many entries of its journal a host sends about an alias.
const maxPast = 2000

// report returns what only this node knows about an alias.
func (c *Past) report(alias string) why.Report {
	r := why.Report{Now: time.Now(), CheckError: c.Health.Failure(alias)}
	r.Unchecked = c.Health.Get(alias) == nil
	if !c.Simulated {
		r.Links = machine.LinkAddresses()
	}
	c.Duties.Report(alias, &r)
	r.Awaits, r.Journal = c.Leases.Awaits(alias), c.Journal.Past(alias, maxPast)
	return r
}

// Why explains whatever [Past.lookup] finds.
func (c *Past) Why(ctx context.Context, text string) (answer why.Answer, err error) {
	switch subject, found := c.lookup(ctx, text); {
	case !found:
		return answer, c.unknown(ctx, text)
	case subject.Kind == why.OfAlias:
		return c.explain(ctx, subject.Name).WithNote(subject.Note), nil
	default:
		h := c.history(ctx, "", time.Now().Add(-why.Lately), why.Story{})
		return why.Overview(subject, c.Survey.Assess(ctx), h, time.Now()).WithNote(subject.Note), nil
	}
}

// explain returns which node is active for an alias, and why.
func (c *Past) explain(ctx context.Context, name string) why.Answer {
	facts := why.Facts{Alias: name, Self: c.View().Self(), Excluded: c.Gossip.Excluded(), Voters: c.Local.VoterList()}
	c.Survey.Forget() // the problems should be as new as the reports
	facts.Nodes = c.collect(ctx, name, whyRequest)
	facts.Past = c.recall(ctx, facts.Nodes, name, time.Time{})
	facts.Assessment, facts.Now = c.Survey.Assess(ctx), time.Now()
	return why.Explain(facts)
}

// History is [Past.Recount] with the events of the latest incidents.
func (c *Past) History(ctx context.Context, text string, since time.Time) (why.History, error) {
	return c.Recount(ctx, text, since, why.Story{})
}

// Recount returns the incidents of whatever [Past.lookup] finds, or of an alias that is gone.
func (c *Past) Recount(ctx context.Context, text string, since time.Time, story why.Story) (why.History, error) {
	subject, found := c.lookup(ctx, text)
	if found && subject.Kind != why.OfAlias {
		return c.history(ctx, "", since, story).About(subject), nil
	}
	name := cmp.Or(subject.Name, c.Names.Bare(catalog.LowerName(text)))
	h := c.history(ctx, name, since, story)
	if !found && len(h.Uptimes) == 0 && !slices.ContainsFunc(h.Incidents, func(i why.Incident) bool { return slices.Contains(i.Aliases, name) }) {
		return h, c.unknown(ctx, text)
	}
	return h, nil
}

// history returns the incidents of an alias, or of all ("").
func (c *Past) history(ctx context.Context, name string, since time.Time, story why.Story) why.History {
	var nodes []why.Node
	if story.None {
		nodes = c.nodes(c.Names.InAllSites(name))
	} else {
		nodes = c.collect(ctx, name, pastRequest)
	}
	q := c.inquiry(ctx, nodes, name, since)
	q.Story = story
	return why.Review(q)
}

// inquiry returns the past of an alias, or of all (""), with the services of the present.
func (c *Past) inquiry(ctx context.Context, nodes []why.Node, alias string, since time.Time) why.Inquiry {
	return why.Inquiry{Past: c.recall(ctx, nodes, alias, since), Alias: alias, Nodes: nodes, Services: append([]roster.Service{}, roster.Services(c.View(), nil)...)}
}

// reportRequest is whyRequest or pastRequest.
type reportRequest = call.Request[string, why.Report]

// collect returns all members with their reports about an alias. The hosts of the alias get the
// request, and are asked first if there are too many. All other hosts get pastRequest.
func (c *Past) collect(ctx context.Context, alias string, request reportRequest) []why.Node {
	s := c.Names.InAllSites(alias)
	nodes := c.nodes(s)
	askNodes(ctx, c, nodes, func(ctx context.Context, n *why.Node) call.Reply[why.Report] {
		if _, publishes := s.Candidate(n.Address); publishes {
			return c.askReport(ctx, n, request, alias)
		}
		return c.askReport(ctx, n, pastRequest, alias)
	})
	return nodes
}

// nodes returns all members, first the hosts of a service. Those that cannot answer are missing.
func (c *Past) nodes(s roster.Service) []why.Node {
	hosts := append(roster.HostsOf(s.Candidates), slices.DeleteFunc(roster.Hosts(c.View(), nil), func(h roster.Host) bool {
		_, publishes := s.Candidate(h.Address)
		return publishes
	})...)
	nodes := make([]why.Node, len(hosts))
	for i, h := range hosts {
		n := &nodes[i]
		n.Address, n.Name = h.Address, cmp.Or(h.Name, c.State.Name(h.Address))
		switch {
		case h.Status == catalog.Left:
			n.Missing = why.Gone
		case h.Status == catalog.Removed:
			n.Missing = why.Removed
		case !h.IsAlive() && c.Gossip.Presence(h.Address) != gossip.Deaf:
			n.Missing = why.Silent
		}
	}
	return nodes
}

// askNodes is [call.Gather] for the nodes that are not missing. It marks those that send no value.
func askNodes[Value any](
	ctx context.Context, c *Past, nodes []why.Node, ask func(context.Context, *why.Node) call.Reply[Value],
) []call.Reply[Value] {
	ctx, cancel := context.WithTimeout(ctx, call.Timeout)
	defer cancel()
	nodeOf := byAddress(nodes)
	replies := call.Gather(ctx, answering(nodes), func(host netip.Addr) call.Reply[Value] {
		reply := ask(ctx, nodeOf[host])
		if !reply.OK() {
			c.noteNoResponse(nodeOf[host], reply.Asked)
		}
		return reply
	})
	for _, reply := range replies {
		if reply.Missing == call.NotAsked {
			nodeOf[reply.Host].Missing = why.NotAsked
		}
	}
	return replies
}

func byAddress(nodes []why.Node) map[netip.Addr]*why.Node {
	all := map[netip.Addr]*why.Node{}
	for i := range nodes {
		all[nodes[i].Address] = &nodes[i]
	}
	return all
}

// askReport gives a node its report, with the times of our clock.
func (c *Past) askReport(ctx context.Context, n *why.Node, request reportRequest, alias string) call.Reply[why.Report] {
	reply := request.Reach(ctx, c.Peers, n.Address, alias)
	n.Report = reply.Value
	n.Correct(reply.ClockAhead)
	if reply.OK() && reply.Via.IsValid() {
		n.Via = c.Names.Label(reply.Via)
	}
	return reply
}

// noteNoResponse marks a node that has not answered a request of that time.
func (c *Past) noteNoResponse(n *why.Node, asked time.Time) {
	n.Missing = why.NoResponse
	n.IsHeard = c.Gossip.Hears(n.Address) && c.Gossip.Silence(n.Address) < time.Since(asked)/2
}
