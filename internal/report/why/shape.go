package why

import (
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
)

// sayShape explains what the loss of a site does to the commits of a primary.
func (p *present) sayShape(n *Node) {
	switch d := n.Database; {
	case d.Shape == "":
	case d.Site == "":
		p.say("sites: %s DOES NOT HOLD, because %s has no site.", d.Shape, n.Label())
	case d.MissesZones():
		p.say("NO OTHER SITE confirms commits: the newest ones are lost if the site %s is lost.", d.Site)
	case d.HasShape(catalog.Zones):
		p.say("Each commit waits for a replica outside the site %s.", d.Site)
	default:
		p.say("Commits wait for no other site: the newest ones are lost if the site %s is lost.", d.Site)
		if remote := p.service.Select(func(c roster.Candidate) bool { return c.Remote && c.IsAlive() }); len(remote) > 0 {
			p.say("The primary leaves %s only by a command, such as: mrkmctl move %s %s", d.Site, shell.Word(p.Alias), shell.Word(remote[0].Label()))
		}
	}
}
