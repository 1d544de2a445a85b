package why

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/core/roster"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/lib/shell"
)

// This file has the sentences about the data of a replicated database.

// databases returns the hosts of whose database something is true.
func (p *present) databases(is func(*Database) bool) (all []*Node) {
	for _, c := range p.service.Candidates {
		if n := p.report(c); n.Database != nil && is(n.Database) {
			all = append(all, n)
		}
	}
	return all
}

// primary returns the host with the primary; nil: none is known.
func (p *present) primary() *Node {
	if all := p.databases(func(d *Database) bool { return d.Role == dbreport.RolePrimary }); all != nil {
		return all[0]
	}
	return nil
}

// waiting returns the host that would take over if it had the data of others, of several the one with
// the newest data; nil: none waits for that.
func (p *present) waiting() *Node {
	all := p.databases(func(d *Database) bool { return len(d.Missing) > 0 && !d.isIncomplete() })
	if all == nil || p.primary() != nil {
		return nil
	}
	return slices.MaxFunc(all, func(a, b *Node) int { return a.Database.Newest.Compare(b.Database.Newest) })
}

// sayPause explains that hosts leave their servers alone, and how to end that.
func (p *present) sayPause() {
	var names []string
	all := p.databases(func(d *Database) bool { return d.Paused != "" })
	for _, n := range all {
		names = append(names, n.Label())
	}
	if all != nil {
		p.say("%s has been PAUSED on %s %s (%s).", p.Alias, list(names), p.since(all[0].Database.PausedSince), all[0].Database.Paused)
		p.say("No server there is started, stopped, repaired or promoted until you run: mrkmctl resume %s", shell.Word(p.Alias))
	}
}

// sayData explains what a takeover waits for, or what can happen to the data.
func (p *present) sayData() {
	if n := p.waiting(); n != nil {
		awaited, between := n.Database.Awaited(n.Address)
		if len(awaited) > 0 {
			p.say("The takeover waits for %s, which may have transactions that no other host has.", strings.Join(p.names(awaited), between))
		} else {
			p.say("The data of %s may lack transactions, and no other host is known to have them.", n.Label())
		}
		for _, c := range p.service.Select(func(c roster.Candidate) bool { return slices.Contains(awaited, c.Address) }) {
			p.say("%s: %s.", c.Label(), p.doing(c))
		}
		if setBack := n.Database.SetBack; len(setBack) > 0 {
			p.say("The data of %s have gone back, as after a restored snapshot, and do not count.", list(p.names(setBack)))
		}
	} else if n := p.primary(); n != nil {
		p.sayCommits(n)
		p.sayShape(n)
		p.sayBestEffort()
	}
}

// sayBestEffort names the hosts whose settings the promise does not cover.
func (p *present) sayBestEffort() {
	var hosts []string
	for _, n := range p.databases(func(d *Database) bool { return d.BestEffort != "" }) {
		hosts = append(hosts, fmt.Sprintf("%s (%s)", n.Label(), n.Database.BestEffort))
	}
	if hosts != nil {
		p.say("The data are kept with best effort on %s: %s.", list(hosts), dbreport.BestEffortRisk)
	}
}

// sayCommits explains what the commits of the primary wait for.
func (p *present) sayCommits(n *Node) {
	d, group, paused := n.Database, strings.Join(p.names(n.Database.SyncReplicas), ", "), n.Database.Paused != ""
	confirming := len(selected(d.Confirming, func(a netip.Addr) bool { // the primary may not have noticed it yet
		return p.nodes[a] == nil || !p.nodes[a].Database.isIncomplete()
	}))
	standbys := group
	if d.Acks < len(d.SyncReplicas) {
		standbys = fmt.Sprintf("any %d of %s", d.Acks, group)
	}
	switch {
	case d.Synchronous == 0:
		p.say("Commits wait for no replica (synchronous: 0): the newest ones are lost if %s is lost.", n.Label())
	case d.Acks == 0:
		p.say("No replica confirms commits: only %s is sure to have the newest transactions.", n.Label())
	case d.ReliesOnOutsiders():
		p.say("Replicas that no takeover asks confirm commits, in place of %s.", standbys)
	case confirming == 0:
		p.say("NO COMMIT IS CONFIRMED: each waits for %s.", standbys)
	case confirming < d.Acks:
		p.say("NO COMMIT IS CONFIRMED: each waits for %s, and only %d of them can confirm now.", standbys, confirming)
	case d.Needed && !paused:
		p.say("Commits are synchronous with %s. No replica has everything yet, so %s is needed for a moment.", standbys, n.Label())
	case !p.service.Quorum.HasSpare() || paused:
		p.say("Commits are synchronous with %s.", standbys)
	default:
		p.say("Synchronous standby: %s.", standbys)
	}
	if d.NeedsWait && d.Synchronous > 0 && d.Acks > 0 {
		p.say("That holds only for writes after which the client sends WAIT. Others wait for no replica, and a failover can lose them.")
	}
	if d.Strict && d.Acks < d.Synchronous && !paused {
		follow := fmt.Sprintf("%d replicas follow", d.Synchronous)
		if d.Synchronous == 1 {
			follow = "one replica follows"
		}
		p.say("strict: true does not count yet: it does as soon as %s.", follow)
	}
}
