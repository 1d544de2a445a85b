package operate

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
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
	"murakumo/internal/report/control"
)

// This file has what mrkmctl does with the arbiter.

// errNoArbiter is returned by commands for the arbiter.
var errNoArbiter = control.Errorf(control.Conflict, "no arbiter is configured: add voters in the section arbiter on all hosts")

// Arbiter returns what the voters know of the leases of exclusive aliases.
func (c *Commands) Arbiter(ctx context.Context) (control.Arbiter, error) {
	if c.Leases.Arbiter == nil {
		return control.Arbiter{}, errNoArbiter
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
	return describeArbiter(c.View(), services, c.voterList(), answers), nil
}

// voterList returns the hosts that vote now. While those are the configured ones, they have the order of the file.
func (c *Commands) voterList() []netip.Addr {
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
	if best = knowsMost(answers); !best.IsValid() || len(lost) <= len(voters)/2 || answers[best].Leader.IsValid() {
		return best, nil
	}
	return best, lost
}

// knowsMost returns the voter with which a recovery should begin. It can have another address than the others have stored.
func knowsMost(answers map[netip.Addr]arbiter.VoterState) (best netip.Addr) {
	for _, at := range slices.SortedFunc(maps.Keys(answers), netip.Addr.Compare) {
		if !best.IsValid() || answers[at].KnowsMore(answers[best]) {
			best = at
		}
	}
	return best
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
	return fmt.Sprintf("%s, run this on %v: mrkmctl recover-arbiter %s", why, best, commas(lost))
}

// areFormer reports whether the arbiter has lost only voters that the configuration does not have.
func areFormer(configured, lost []netip.Addr) bool {
	return lost != nil && len(except(lost, configured)) == len(lost)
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

// ReplaceVoter makes one host a voter in place of another one.
func (c *Commands) ReplaceVoter(ctx context.Context, old, next netip.Addr) error {
	if c.Leases.Arbiter == nil {
		return errNoArbiter
	}
	if err := c.Leases.Arbiter.Replace(ctx, old, next); err != nil {
		return c.failed(ctx, "", fmt.Sprintf("replace the voter %s by %s", old, next), control.Errorf(control.Conflict, "%w", err))
	}
	c.commanded(ctx, "", "replaced the voter %s by %s", old, next)
	return nil
}

// allVoters returns the voters of the configuration and those that vote now. An operator has to name each of them that is lost.
func allVoters(configured []netip.Addr, answers map[netip.Addr]arbiter.VoterState) []netip.Addr {
	return slices.Concat(configured, arbiter.Voting(answers))
}

// lostVoters returns those that do not answer, and whether most of those that vote now do.
func lostVoters(configured []netip.Addr, answers map[netip.Addr]arbiter.VoterState) (lost []netip.Addr, works bool) {
	silent := func(voters []netip.Addr) []netip.Addr {
		return slices.DeleteFunc(slices.Clone(voters), func(v netip.Addr) bool { _, answered := answers[v]; return answered })
	}
	voting := arbiter.Voting(answers)
	if len(voting) == 0 {
		voting = configured
	}
	return silent(allVoters(configured, answers)), len(silent(voting)) <= len(voting)/2
}

// RecoverArbiter starts a new arbiter from what the voter on this host knows. The operator names all voters that are
// lost, because a new arbiter next to one that works would break the promise.
func (c *Commands) RecoverArbiter(ctx context.Context, lost []netip.Addr) error {
	if c.Leases.Arbiter == nil {
		return errNoArbiter
	}
	asking, cancel := context.WithTimeout(ctx, exclusive.Patience)
	defer cancel()
	answers := c.Leases.Arbiter.Status(asking)
	own := answers[c.View().Self()]
	for _, at := range allVoters(c.voterList(), answers) {
		s, answered := answers[at]
		switch {
		case answered && s.Leader.IsValid():
			return control.Errorf(control.Conflict, "the arbiter works: %v leads it, as %v says", s.Leader, at)
		case answered && s.KnowsMore(own):
			return control.Errorf(control.Conflict, "%v has newer data than this host; run the command there", knowsMost(answers))
		case answered && len(s.Members) > 0 && slices.Contains(lost, at):
			return control.Errorf(control.Conflict, "%v is not lost, it answers", at)
		case !answered && !slices.Contains(lost, at):
			return control.Errorf(control.Conflict, "%v does not answer: start its daemon, or name it if it is lost for good", at)
		}
	}
	if len(c.Sites.SiteLayout().DataHosts) > 0 && slices.Contains(c.voterList(), c.View().Self()) {
		return c.recoverHere(ctx, lost) // other sites have to learn of the new arbiter
	}
	if err := c.Leases.Arbiter.Recover(ctx); err != nil {
		return c.failed(ctx, "", fmt.Sprintf("recover the arbiter without %v", lost), control.Errorf(control.Conflict, "%w", err))
	}
	c.commanded(ctx, "", "recovered the arbiter without %v", lost)
	return nil
}

// ReleaseLease lets every node take the lease of an alias, because all that could are off. lost are those of them that are in the table. No
// node takes it before the end of a lease that may still be valid.
func (c *Commands) ReleaseLease(ctx context.Context, alias string, lost []netip.Addr) error {
	alias = c.bare(alias)
	if err := c.refuseWithoutKey(alias); err != nil {
		return err
	}
	if c.Leases.Arbiter == nil {
		return errNoArbiter
	}
	v, version, err := c.readLease(ctx, alias)
	if err != nil {
		return err
	}
	listed, working := exclusive.Listed(c.View(), alias, v, c.Gossip.Hosts())
	unnamed := except(listed, lost)
	switch {
	case v.IsFree():
		return control.Errorf(control.Conflict, "no host has the lease of %s, so every host can take it", alias)
	case len(working) > 0:
		return control.Errorf(control.Conflict, "%s can have the lease of %s, and responds, or did so a moment ago: mrkmctl why %[2]s", c.labels(working), alias)
	case len(unnamed) > 0:
		return control.Errorf(control.Conflict, "%s may still be active for %s. Make sure that it is off, or two hosts are active. Then run: mrkmctl release-lease %[2]s %[3]s",
			c.labels(unnamed), alias, commas(listed))
	}
	return c.freeLease(ctx, alias, v, version)
}

// readLease returns what the arbiter has of an alias.
func (c *Commands) readLease(ctx context.Context, alias string) (lease.Value, lease.Version, error) {
	ctx, cancel := context.WithTimeout(ctx, exclusive.Patience)
	defer cancel()
	v, version, err := c.Leases.Arbiter.Read(ctx, alias)
	if err != nil {
		err = control.Errorf(control.Unavailable, "%w", err)
	}
	return v, version, err
}

// except returns the hosts that are not in the second list.
func except(all, some []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(all), func(h netip.Addr) bool { return slices.Contains(some, h) })
}

// freeLostLease frees the lease of an alias if all hosts that could take it are lost, as an operator has said. Those without records had to
// be named, too, if they have the data of the alias.
func (c *Commands) freeLostLease(ctx context.Context, alias string, lost []netip.Addr) error {
	v, version, err := c.readLease(ctx, alias)
	if err != nil {
		return err
	}
	if listed, _ := exclusive.Listed(c.View(), alias, v, nil); v.IsFree() || len(except(listed, lost)) > 0 {
		return nil
	}
	return c.freeLease(ctx, alias, v, version)
}

func (c *Commands) freeLease(ctx context.Context, alias string, v lease.Value, version lease.Version) error {
	v = v.Free()
	v.Nonce = rand.Uint64()
	if _, err := c.Leases.Arbiter.Swap(ctx, alias, version, v); err != nil {
		return c.failed(ctx, alias, "release the lease", control.Errorf(control.Unavailable, "%w", err))
	}
	c.commanded(ctx, alias, "released the lease")
	return nil
}
