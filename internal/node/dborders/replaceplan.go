package dborders

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/core/roster"
	"murakumo/internal/database"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/report/control"
)

// This file finds out what mrkmctl adopt --replace would give up, and what is in its way. It changes nothing.

// surveyPatience is how long a host may take to measure its data.
const surveyPatience = 30 * time.Second

// dataArgs ask a host what it has of a database. With an offer, it also checks whether it could copy that.
type dataArgs struct {
	Alias string          `json:"alias"`
	Offer *database.Offer `json:"offer,omitempty"`
}

// hostData is what a host has of a database.
type hostData struct {
	// Lacks reports that the host does not have the database in its configuration.
	Lacks         bool      `json:"lacks,omitempty"`
	Empty         bool      `json:"empty,omitempty"`
	AcceptsWrites bool      `json:"accepts_writes,omitempty"`
	NewestCommit  time.Time `json:"newest_commit,omitzero"`
	Timeline      uint64    `json:"timeline,omitempty"`
	// Yields reports that the host is still stopping or halting its server.
	Yields bool `json:"yields,omitempty"`
	// Obstacle is why it could not keep its data aside and copy the offer.
	Obstacle string `json:"obstacle,omitempty"`
}

func (c *Replacements) handleData(ctx context.Context, _ netip.Addr, r dataArgs) *hostData {
	db := c.LocalDatabases.Get(r.Alias)
	if db == nil {
		return &hostData{Lacks: true}
	}
	var data hostData
	if r.Offer != nil {
		if err := db.Orders().CanYield(ctx, *r.Offer); err != nil {
			data.Obstacle = err.Error()
		}
	}
	s := db.Present()
	data.Empty = s.Server.Empty
	data.AcceptsWrites = s.MayAcceptWrites()
	data.NewestCommit = s.LastCommitAt()
	data.Timeline = s.Data.History.Timeline
	data.Yields = s.IsYielding()
	return &data
}

// replacementPlan is what a replacement has found before it changes anything.
type replacementPlan struct {
	alias  string
	others []replacedHost // the other data hosts
}

type replacedHost struct {
	roster.Host
	data *hostData // nil: it does not respond
}

// digest has what an operator must know of a plan: which hosts accept writes, and which cannot be stopped.
func (p replacementPlan) digest() string {
	text := "replace"
	for _, h := range p.others {
		if h.data == nil {
			text += fmt.Sprintf(" %v:silent", h.Address)
		} else if h.data.AcceptsWrites {
			text += fmt.Sprintf(" %v:writable", h.Address)
		}
	}
	return text
}

// highestTimeline returns the highest timeline of the other data hosts that respond.
func (p replacementPlan) highestTimeline() (highest uint64) {
	for _, h := range p.others {
		if h.data != nil {
			highest = max(highest, h.data.Timeline)
		}
	}
	return highest
}

// responding returns the data hosts that respond, beginning with this one.
func (p replacementPlan) responding(self netip.Addr) []roster.Host {
	hosts := []roster.Host{{Address: self}}
	for _, h := range p.others {
		if h.data != nil {
			hosts = append(hosts, h.Host)
		}
	}
	return hosts
}

// planReplacement returns the plan, or all that is in its way.
func (c *Replacements) planReplacement(ctx context.Context, alias string, db *dbduty.Database) (replacementPlan, error) {
	plan := replacementPlan{alias: alias}
	if text := heldText(c.State, alias); text != "" {
		return plan, errors.New(text)
	}
	offer, err := db.Orders().Offer(ctx)
	if err != nil {
		return plan, err
	}
	dataHosts, voters := c.otherDataHosts(alias, db), c.Local.VoterList()
	asked := slices.Concat(dataHosts, voters)
	slices.SortFunc(asked, netip.Addr.Compare)
	asked = slices.DeleteFunc(slices.Compact(asked), func(h netip.Addr) bool {
		return h == c.View().Self() || !roster.HostOf(c.View(), h, nil).IsAlive()
	})
	asking, cancel := context.WithTimeout(ctx, surveyPatience)
	defer cancel()
	replies := dataRequest.AskAll(asking, c.Peers, asked, dataArgs{Alias: alias, Offer: &offer})

	var obstacles []error
	for _, h := range asked {
		switch data := replies[h]; {
		case data == nil:
			if roster.HostOf(c.View(), h, nil).IsAlive() { // otherwise it has died meanwhile
				obstacles = append(obstacles, fmt.Errorf("%s runs, and does not answer: mrkmctl doctor tests the way there", c.Names.Label(h)))
			}
		case data.Obstacle != "":
			obstacles = append(obstacles, fmt.Errorf("%s cannot copy the new data: %s", c.Names.Label(h), data.Obstacle))
		}
	}
	responds := func(h netip.Addr) bool { return h == c.View().Self() || replies[h] != nil }
	if missing := slices.DeleteFunc(slices.Clone(voters), responds); obstacles == nil && 2*len(missing) >= len(voters) {
		obstacles = append(obstacles, fmt.Errorf("the voters have no quorum without %s: mrkmctl arbiter", c.Names.Labels(missing)))
	}
	for _, h := range dataHosts {
		if data := replies[h]; data == nil || !data.Lacks {
			plan.others = append(plan.others, replacedHost{Host: roster.HostOf(c.View(), h, nil), data: data})
		}
	}
	return plan, errors.Join(obstacles...)
}

// otherDataHosts returns the other data hosts, with those that only the arbiter knows.
func (c *Replacements) otherDataHosts(alias string, db *dbduty.Database) []netip.Addr {
	hosts := db.DataHosts()
	for _, n := range c.Names.DataNodes(alias) {
		hosts = append(hosts, n.Address)
	}
	slices.SortFunc(hosts, netip.Addr.Compare)
	return slices.DeleteFunc(slices.Compact(hosts), func(h netip.Addr) bool { return h == c.View().Self() || c.Names.IsRemoved(h) })
}

const silentHostText = "does not answer. If its server accepts writes, nothing stops it: make sure that it is off"

// describeReplacement tells an operator what is given up.
func (c *Replacements) describeReplacement(plan replacementPlan) []control.Step {
	self := c.Names.Label(c.View().Self())
	steps := []control.Step{{Alias: plan.alias, Plan: plan.digest(), Text: "the data of " + self + " replace those of all other hosts. Clients lose every write that " + self + " lacks"}}
	for _, h := range plan.others {
		text := "keeps its data aside, and copies"
		switch {
		case h.data == nil:
			text = silentHostText + ". When it returns, it " + text
		case h.data.AcceptsWrites:
			text = "CAN STILL ACCEPT WRITES, which are given up, too. It stops first, " + text
		case h.data.Empty:
			text = "has no data, and copies"
		case !h.data.NewestCommit.IsZero():
			text = "has the transactions until " + h.data.NewestCommit.Local().Format(time.DateTime) + ". It " + text
		}
		steps = append(steps, control.Step{Alias: plan.alias, Text: c.Names.Label(h.Address) + " " + text})
	}
	return steps
}
