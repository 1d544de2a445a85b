package operate

import (
	"cmp"
	"context"
	"slices"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/host/machine"
	"murakumo/internal/report/why"
)

const (
	// maxRecent is how many entries count as recent. The pages of earlier releases ask for them.
	maxRecent = 50
	// maxPast is how many it sends about an alias.
	maxPast = 2000
	// reportsAge is how long the report of a host may wait for those of the others.
	reportsAge = time.Second
)

// report returns what only this node knows about an alias.
func (c *Commands) report(alias string) why.Report {
	r := why.Report{Now: time.Now(), CheckError: c.Health.Failure(alias), Foreign: c.Gossip.Foreign()}
	r.Unchecked = c.Health.Get(alias) == nil
	if !c.Simulated {
		r.Links = machine.LinkAddresses()
		r.Cut = machine.LinkProblem(c.View().Self())
	}
	c.Duties.Report(alias, &r)
	r.Awaits, r.Journal = c.Leases.Awaits(alias), c.past(alias)
	return r
}

// Why explains whatever [Commands.lookup] finds.
func (c *Commands) Why(ctx context.Context, text string) (answer why.Answer, err error) {
	switch subject, found := c.lookup(ctx, text); {
	case !found:
		return answer, c.unknown(ctx, text)
	case subject.Kind == why.OfAlias:
		return c.explain(ctx, subject.Name).WithNote(subject.Note), nil
	default:
		h := c.history(ctx, "", time.Now().Add(-why.Lately))
		return why.Overview(subject, c.Assess(ctx), h, time.Now()).WithNote(subject.Note), nil
	}
}

// explain returns which node is active for an alias, and why.
func (c *Commands) explain(ctx context.Context, name string) why.Answer {
	facts := why.Facts{Alias: name, Excluded: c.Gossip.Excluded()}
	if arbiter := c.Config().Arbiter; arbiter != nil {
		facts.Voters = arbiter.Voters
	}
	facts.Nodes = c.collect(ctx, name, whyRequest, func() {
		c.others.forget() // the problems should be as new as the reports
		facts.Assessment = c.Assess(ctx)
	})
	facts.Now = time.Now()
	return why.Explain(facts)
}

// History returns the incidents of whatever [Commands.lookup] finds, or of an alias that is gone.
func (c *Commands) History(ctx context.Context, text string, since time.Time) (why.History, error) {
	subject, found := c.lookup(ctx, text)
	if found && subject.Kind != why.OfAlias {
		return c.history(ctx, "", since).About(subject), nil
	}
	name := cmp.Or(subject.Name, c.bare(catalog.LowerName(text)))
	h := c.history(ctx, name, since)
	if !found && !slices.ContainsFunc(h.Incidents, func(i why.Incident) bool { return slices.Contains(i.Aliases, name) }) {
		return h, c.unknown(ctx, text)
	}
	return h, nil
}

// history returns the incidents of an alias, or of all ("").
func (c *Commands) history(ctx context.Context, name string, since time.Time) why.History {
	var table *catalog.View
	nodes := c.collect(ctx, name, pastRequest, func() { table = c.View() })
	return why.Review(why.Past{Now: time.Now(), Since: since, Alias: name, Nodes: nodes, Services: servicesOf(table)})
}

// servicesOf returns [why.Past.Services].
func servicesOf(table *catalog.View) []roster.Service {
	return append([]roster.Service{}, roster.Services(table, nil)...)
}

// reportRequest is whyRequest or pastRequest.
type reportRequest = call.Request[string, why.Report]

// collect returns all members with their reports about an alias. The hosts of the alias get the
// request, and are asked first if there are too many. All other hosts get pastRequest. See [Commands.gather] for look.
func (c *Commands) collect(ctx context.Context, alias string, request reportRequest, look func()) []why.Node {
	s := c.service(alias)
	return c.gather(ctx, s, look, func(ctx context.Context, n *why.Node) {
		if _, publishes := s.Candidate(n.Address); publishes {
			c.ask(ctx, n, request, alias)
		} else {
			c.ask(ctx, n, pastRequest, alias)
		}
	})
}

// askReport sets the report of a node, or why it is missing.
type askReport func(context.Context, *why.Node)

// gather returns all members with their reports. These are not older than the last call of look, in which the caller
// reads the present: a host that is active there, and whose journal lacks the takeover, would seem to have always served.
// A host that has just died keeps the others' reports waiting for about as long as its takeover needs, so they are asked again.
func (c *Commands) gather(ctx context.Context, s roster.Service, look func(), ask askReport) []why.Node {
	look()
	began := time.Now()
	nodes := c.askMembers(ctx, s, ask)
	if time.Since(began) > reportsAge {
		look()
		askAgain(ctx, nodes, ask)
	}
	return nodes
}

// askAgain renews the reports that have come. A node that does not answer in time keeps its earlier one.
func askAgain(ctx context.Context, nodes []why.Node, ask askReport) {
	ctx, cancel := context.WithTimeout(ctx, factsTimeout)
	defer cancel()
	var answered []*why.Node
	for i := range nodes {
		if nodes[i].Missing == 0 {
			answered = append(answered, &nodes[i])
		}
	}
	askInTurns(ctx, answered, func(n *why.Node) {
		again := why.Node{Address: n.Address, Name: n.Name}
		if ask(ctx, &again); again.Missing == 0 {
			*n = again
		}
	})
}

// askMembers returns all members. It calls ask for those that can answer, first for the hosts of a service.
func (c *Commands) askMembers(ctx context.Context, s roster.Service, ask askReport) []why.Node {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	hosts := append(hostsOf(s.Candidates), slices.DeleteFunc(roster.Hosts(c.View(), nil), func(h roster.Host) bool {
		_, publishes := s.Candidate(h.Address)
		return publishes
	})...)
	nodes := make([]why.Node, len(hosts))
	var wanted []*why.Node
	for i, h := range hosts {
		n := &nodes[i]
		n.Address, n.Name = h.Address, cmp.Or(h.Name, c.State.Name(h.Address))
		switch {
		case h.Status == catalog.Left:
			n.Missing = why.Gone
		case h.Status == catalog.Removed:
			n.Missing = why.Removed
		case !h.IsAlive() && !c.isDeaf(h.Address):
			n.Missing = why.Silent
		case !c.Peers.ServesRequests(h.Address):
			n.Missing = why.EarlierRelease
		default:
			wanted = append(wanted, n)
		}
	}
	for _, n := range askInTurns(ctx, wanted, func(n *why.Node) { ask(ctx, n) }) {
		n.Missing = why.NotAsked
	}
	return nodes
}

// ask gets the report of a node, with the times of our clock.
func (c *Commands) ask(ctx context.Context, n *why.Node, request reportRequest, alias string) {
	begin := time.Now()
	report, via, err := request.Reach(ctx, c.Peers, n.Address, alias)
	n.Report = report
	switch {
	case err != nil:
		n.Missing = why.NoResponse
	case n.Report.Now.IsZero(): // it does not know the request
		n.Missing = why.EarlierRelease
	default:
		if via.IsValid() {
			n.Via = c.label(via)
		}
		n.Correct(ahead(n.Report.Now, begin))
	}
}
