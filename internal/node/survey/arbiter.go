package survey

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"murakumo/internal/cluster/arbiter"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/lease"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/naming"
	"murakumo/internal/report/control"
)

// This file describes the arbiter, for mrkmctl arbiter.

// Arbiter returns what the voters know of the leases of exclusive aliases.
func (c *Survey) Arbiter(ctx context.Context) (control.Arbiter, error) {
	if c.Leases.Arbiter == nil {
		return control.Arbiter{}, control.ErrNoArbiter
	}
	ctx, cancel := context.WithTimeout(ctx, exclusive.Patience)
	defer cancel()
	var answers map[netip.Addr]arbiter.VoterState
	var asking sync.WaitGroup
	asking.Go(func() { answers = c.Leases.Arbiter.Status(ctx) })
	services := map[string]roster.Service{}
	for _, s := range c.Assess(ctx).Services {
		services[s.Name] = s.Service
	}
	asking.Wait()
	return describeArbiter(c.View(), services, c.Local.VoterList(), answers), nil
}

// VoterList returns the hosts that vote now. While those are the configured ones, they have the order of the file.
func (c *Local) VoterList() []netip.Addr {
	switch a := c.Leases.Arbiter; {
	case a == nil:
		return nil
	case a.IsAway():
		return a.Seated()
	}
	return c.Config().Arbiter.Voters
}

// recovery returns the voter that knows most and those that are lost, if most of them are. Otherwise lost is nil.
func recovery(voters []netip.Addr, answers map[netip.Addr]arbiter.VoterState) (best netip.Addr, lost []netip.Addr) {
	if voting := arbiter.Voting(answers); len(voting) > 0 {
		voters = voting
	}
	for _, at := range voters {
		if s, ok := answers[at]; ok && (s.Leader.IsValid() || s.Arbiter == arbiter.Identity{}) {
			return best, nil // the arbiter works, or has not started yet
		} else if len(s.Members) == 0 {
			lost = append(lost, at)
		}
	}
	if best = arbiter.KnowsMost(answers); !best.IsValid() || len(lost) <= len(voters)/2 || answers[best].Leader.IsValid() {
		return best, nil
	}
	return best, lost
}

// recoveryAdvice returns what to do if most voters are lost for good, "" if they are not.
func recoveryAdvice(voters []netip.Addr, answers map[netip.Addr]arbiter.VoterState) string {
	best, lost := recovery(voters, answers)
	if lost == nil {
		return ""
	}
	why := "Most voters do not answer or have lost their disks. If they are lost for good"
	if areFormer(voters, lost) {
		why = "The arbiter waits for voters that no file has. If they have new addresses, or are gone for good"
	}
	return fmt.Sprintf("%s, run this on %v: mrkmctl recover-arbiter %s", why, best, naming.Commas(lost))
}

// areFormer reports whether the arbiter has lost only voters that the configuration does not have.
func areFormer(configured, lost []netip.Addr) bool {
	return lost != nil && len(roster.Except(lost, configured)) == len(lost)
}

// describeArbiter combines the answers of the voters with the table and the services.
func describeArbiter(v *catalog.View, services map[string]roster.Service, voters []netip.Addr, answers map[netip.Addr]arbiter.VoterState) control.Arbiter {
	a := control.Arbiter{Leases: []control.Lease{}, Advice: recoveryAdvice(voters, answers)}
	newest := map[string]arbiter.Lease{}
	var quorum roster.Quorum
	var stopped []string
	for _, at := range voters {
		s, answered := answers[at]
		voter := control.Voter{Address: at, Problem: s.Problem}
		switch {
		case !answered:
			if m, _ := v.Member(at); m.Status == catalog.Left {
				stopped = append(stopped, at.String())
			}
			voter.State = control.VoterSilent
		case !s.Votes():
			voter.State = control.VoterWaits
		default:
			if voter.State = control.VoterVotes; s.Leader == at {
				voter.State = control.VoterLeads
			}
		}
		a.Voters = append(a.Voters, voter)
		quorum = append(quorum, roster.Voter{Host: roster.HostOf(v, at, nil), Votes: answered && s.Votes()})
		for name, l := range s.Leases {
			if l.Version >= newest[name].Version {
				newest[name] = l
			}
		}
	}
	if !quorum.Holds() && len(stopped) > 0 {
		a.Advice = strings.TrimSpace("The daemon was stopped on " + strings.Join(stopped, ", ") + ". To start it, run there: systemctl start murakumo\n" + a.Advice)
	}
	for n := range v.Names() {
		if _, stored := newest[n.Name()]; !stored && len(exclusive.Candidates(v, n.Name())) > 0 {
			newest[n.Name()] = arbiter.Lease{} // no node has had it yet
		}
	}
	for _, name := range slices.Sorted(maps.Keys(newest)) {
		s := services[name]
		s.Name, s.Quorum = name, quorum
		a.Leases = append(a.Leases, describeLease(v, s, a.Voters, newest[name].Value))
	}
	return a
}

// describeLease returns which host has the lease of a service, and which hosts would take it next,
// or why none would. The arbiter adds one fact to the roster: the hosts that it lists.
func describeLease(v *catalog.View, s roster.Service, voters []control.Voter, l lease.Value) control.Lease {
	out := control.Lease{Name: s.Name, Token: l.Token, Next: []netip.Addr{}}
	unlisted := false // the arbiter does not list a healthy candidate
	s.Candidates = s.Select(func(c roster.Candidate) bool { return c.Lease != 0 && c.Status != catalog.Removed })
	for i := range s.Candidates {
		c := &s.Candidates[i]
		hasJustDied := slices.ContainsFunc(voters, func(o control.Voter) bool {
			return o.Address == c.Address && o.State == control.VoterSilent
		})
		switch id := lease.ID(c.Lease); {
		case id == l.Holder && !l.Released:
			isInactive := slices.ContainsFunc(exclusive.Candidates(v, s.Name), func(e catalog.Entry) bool {
				return e.Owner == c.Address && e.Duty == catalog.DutyInactive
			})
			if s.Quorum.Holds() || !isInactive { // otherwise its lease has ended
				out.Holder = c.Address
			}
		case hasJustDied:
			c.Readiness = roster.Unable
		case c.IsAlive() && c.Healthy && !l.IsFree() && !slices.Contains(l.Candidates, id):
			c.Readiness, unlisted = roster.Unable, true
		}
	}
	o := s.Without(out.Holder)
	for _, c := range o.Successors {
		if c.Readiness == roster.Ready {
			out.Next = append(out.Next, c.Address)
		}
	}
	_, working := exclusive.Listed(v, s.Name, l, nil)
	switch {
	case len(out.Next) > 0:
	case !s.Quorum.Holds():
		voting := len(s.Quorum) - len(o.Missing)
		out.Obstacle = fmt.Sprintf("%d of %d voters work, and most of them have to", voting, len(s.Quorum))
	case o.Outcome == roster.NoQuorum && len(o.Missing) == 0:
		out.Obstacle = "too few voters would be left"
	case o.Outcome == roster.NoQuorum:
		out.Obstacle = "too few voters would work. Bring " + addressesOf(o.Missing) + " back first"
	case unlisted && len(working) > 0 && l.Holder == 0: // nobody has taken it since a recovery
		out.Obstacle = "the arbiter knows only hosts that do not take over. They add the others soon. If this lasts, repair one of them, or stop their daemons: then mrkmctl doctor has what to do"
	case unlisted && len(working) > 0:
		out.Obstacle = "the holder has not met the other candidates yet"
	case unlisted:
		out.Obstacle = "all hosts that may are down; mrkmctl doctor has what to do"
	case o.Outcome == roster.OnlyCopy:
		out.Obstacle = "no other host has all transactions"
	case o.Outcome == roster.Waits:
		out.Obstacle = "a takeover " + o.Text()
	case o.Outcome == roster.Attempt || s.Blocked:
		out.Obstacle = "no other candidate is ready; mrkmctl why " + string(shell.Word(s.Name)) + " has the reason"
	default:
		out.Obstacle = "no other candidate is running and healthy"
	}
	return out
}

func addressesOf(voters []roster.Voter) string {
	var all []string
	for _, v := range voters {
		all = append(all, v.Address.String())
	}
	return strings.Join(all, " and ")
}
