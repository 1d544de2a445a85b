package why

import "murakumo/internal/core/roster"

// This file explains a service that follows the primary of another tool.

// choice returns what a host does on which follow does not pass.
func (p *present) choice(c roster.Candidate) string {
	n := p.report(c)
	if n.Obstacle != "" && !c.HasDuty() {
		return "not the primary, and may not become active: " + p.obstacle(n)
	}
	if len(p.service.Select(roster.Candidate.IsChosen)) == 0 { // the check itself may be broken
		return with("not known to be the primary", n.CheckError)
	}
	return with("not the primary", n.CheckError)
}

// sayChoice explains what a service without an active host waits for.
func (p *present) sayChoice() {
	switch chosen := p.service.Select(roster.Candidate.IsChosen); len(chosen) {
	case 0:
		p.say("It waits until follow passes on a host.")
	case 1:
		p.say("It waits for %s, which the other tool has chosen.", chosen[0].Label())
	default:
		p.say("It waits until follow passes on only one of %s.", list(labels(chosen)))
	}
}
