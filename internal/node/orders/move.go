package orders

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/cause"
	"murakumo/internal/core/roster"
	"murakumo/internal/lib/shell"
	"murakumo/internal/node/cloudduty"
	"murakumo/internal/node/dbduty"
	"murakumo/internal/node/duty"
	"murakumo/internal/node/naming"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// Moves moves a service to another host. It looks for obstacles while the active host still serves.
type Moves struct {
	Log            *slog.Logger
	View           func() *catalog.View
	Config         func() *config.Config
	State          *state.File
	Journal        *journal.Journal
	Peers          *call.Peers
	Duties         *duty.Duties
	LocalDatabases *dbduty.Databases
	Clouds         *cloudduty.Clouds
	Names          *naming.Names
	Survey         Survey
	Keys           *Keys
	Nonces         *Nonces
	Holds          *Holds
}

// Move moves a duty to another node. All others are held back meanwhile.
func (c *Moves) Move(ctx context.Context, o control.Order, user string, begin time.Time) ([]control.Step, error) {
	return c.moveFor(ctx, o, user, begin, nil)
}

// moveFor is Move for an operator if own is nil, or else for the daemon.
func (c *Moves) moveFor(ctx context.Context, o control.Order, user string, begin time.Time, own *ownMove) ([]control.Step, error) {
	if err := c.Holds.RefusePaused(o.Alias); err != nil {
		return nil, err
	}
	limit := cmp.Or(time.Duration(o.Seconds*float64(time.Second)), prepareTime)
	named, err := c.Names.Member(o.To)
	waiver := &waiver{moves: c, alias: o.Alias, user: user, target: named, lasts: limit + moveTime}
	defer waiver.end(ctx)
	if err == nil && !o.DryRun {
		waiver.admitRemote(ctx)
	}
	found := c.recheck(ctx, o.Alias)
	s := c.Names.ServiceAt(o.Alias, named)
	if o.DryRun {
		s = c.asIfAdmitted(ctx, s, o.To)
	}
	from, target, err := c.moveEnds(ctx, s, o.To, found, o.Force)
	switch {
	case err != nil:
		return nil, err
	case target == from.Address:
		return []control.Step{{Alias: o.Alias, Text: "is active on " + from.Label() + " already"}}, nil
	}
	if err := c.refuseWithoutQuorum(ctx, s, from); err != nil {
		return nil, err
	}
	inCloud, err := c.objection(ctx, s, target)
	if err != nil {
		return nil, err
	}
	var warnings []control.Step
	if fails := found[target].Fails; fails != "" {
		warnings = append(warnings, control.Step{Alias: o.Alias, Text: c.Names.Label(target) + " FAILS CLIENTS as the primary: " + fails})
	} else if n, _ := s.Candidate(target); n.Unready && n.Demoted == 0 {
		warnings = append(warnings, control.Step{Alias: o.Alias, Text: "CLIENTS MAY FAIL there: " + c.hindrance(ctx, o.Alias, n)})
	}
	if n, _ := s.Candidate(target); o.DryRun && (warnings != nil || n.Demoted != 0 || n.Remote) { // a preview knows only hosts that are ready
		return append([]control.Step{{Alias: o.Alias, Text: fmt.Sprintf("moves from %s to %s", from.Label(), c.Names.Label(target))}}, warnings...), nil
	} else if o.DryRun {
		target, waits := c.preview(ctx, s, from.Address, target, o.To != "")
		return []control.Step{{Alias: o.Alias, Text: fmt.Sprintf("moves from %s to %s%s", from.Label(), c.Names.Label(target), waits)}}, nil
	}
	if loss := c.loss(ctx, s, from.Address); loss != "" {
		return nil, control.Errorf(control.Conflict, "%s would not come back as a replica, so nothing was moved: %s", from.Label(), loss)
	}
	waiver.target = target
	waiver.waiveDoubts(ctx, o.Force)
	delete(found, target)
	chosen, err := c.prepare(ctx, s, from.Address, target, preparation{only: o.To != "", force: o.Force, limit: limit})
	if err == nil && chosen != target {
		target = chosen
		inCloud, err = c.objection(ctx, s, target)
	}
	if err != nil {
		return nil, err
	}
	s = c.Names.ServiceAt(o.Alias, target) // that can have taken minutes
	if still, _, err := c.moveEnds(ctx, s, target.String(), found, false); err != nil {
		return nil, err
	} else if n, _ := s.Candidate(target); n.Demoted != 0 {
		return nil, control.Errorf(control.Conflict, "nothing was moved: %s still goes last for %s", n.Label(), o.Alias)
	} else if still.Address != from.Address {
		return nil, control.Errorf(control.Conflict, "nothing was moved: %s has taken over %s meanwhile", still.Label(), o.Alias)
	}
	if own != nil && !own.isDue() {
		return nil, errNotDue
	}
	others, active := bystanders(s, from.Address, target), []roster.Host{from}
	release := sync.OnceFunc(func() { c.endMove(ctx, s, target, slices.Concat(others, active)) })
	defer release()
	r := heldForMove(o.Alias, user, target)
	err = c.Holds.SendAll(ctx, others, r)
	if err == nil {
		if own != nil {
			r.Hold.Cause = own.why
		} else {
			r.Note = "moved it from this host to " + c.Names.Label(target)
		}
		err = c.Holds.SendAll(ctx, active, r)
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was moved: %w", err)
	}
	unstopped := c.watchStop(ctx, o.Alias, from.Address)
	steps := []control.Step{c.awaitMove(ctx, o.Alias, user, from.Address, target, slices.Concat(others, active), begin)}
	release() // the new host may fail while the cloud moves
	if steps[0].Failed {
		return append(steps, unstopped()...), nil
	}
	if own == nil {
		c.noteMove(ctx, o.Alias, user, from, target)
	}
	if inCloud {
		ctx, cancel := context.WithTimeout(ctx, moveTime)
		defer cancel()
		steps = append(steps, c.confirmCloud(ctx, o.Alias, target, begin))
	}
	return slices.Concat(steps, warnings, unstopped()), nil
}

// noteMove records a move in the journal of its target, which has had no hold. The former host is often switched off next.
func (c *Moves) noteMove(ctx context.Context, alias, user string, from roster.Host, target catalog.Owner) {
	r := HoldArgs{
		Alias: alias, End: true, Hold: state.Hold{Kind: cause.MoveOrder}, Target: target,
		User: user, Note: "moved it here from " + from.Label(),
	}
	_ = c.Holds.SendAll(ctx, []roster.Host{{Address: target}}, r) // it is only for reports
}

// objection returns why a host that is ready should not get a duty, and whether a cloud moves its address.
func (c *Moves) objection(ctx context.Context, s roster.Service, target catalog.Owner) (inCloud bool, err error) {
	if refusal := c.refusal(ctx, s, target); refusal != "" {
		return false, control.Errorf(control.Conflict, "no other host could follow %s on %s, so no commit would be confirmed: %s. When that is repaired, mrkmctl doctor tests it at once", s.Name, c.Names.Label(target), refusal)
	}
	cloud := c.Clouds.AskCloud(ctx, target, cloudduty.CloudArgs{Alias: s.Name, Test: true})
	if cloud != nil && cloud.Doubt != "" {
		return true, control.Errorf(control.Conflict, "the cloud may not move the address of %s to %s, so this could cause an outage: %s", s.Name, c.Names.Label(target), cloud.Doubt)
	}
	return cloud != nil, nil
}

// bystanders returns the living hosts of a service that have no part in a move.
func bystanders(s roster.Service, from, to catalog.Owner) []roster.Host {
	return roster.HostsOf(s.Select(func(n roster.Candidate) bool { return n.IsAlive() && n.Address != to && n.Address != from }))
}

// heldForMove returns the request that keeps a host from having a duty while that moves.
func heldForMove(alias, user string, target catalog.Owner) HoldArgs {
	return HoldArgs{
		Alias: alias, Seconds: moveTime.Seconds(), User: user, Target: target,
		Hold: state.Hold{Kind: cause.MoveOrder, Why: "held back while " + user + " moves it"},
	}
}

// endMove lets hosts have a duty again, even after a failure, or when the operator has given up.
// If the target is active, they first wait for its record. That can be lost on its way, and without it the duty would seem to be free.
// before is the service as it was without the holds.
func (c *Moves) endMove(ctx context.Context, before roster.Service, target catalog.Owner, hosts []roster.Host) {
	r := HoldArgs{Alias: before.Name, End: true, Hold: state.Hold{Kind: cause.MoveOrder}}
	ctx, s := context.WithoutCancel(ctx), c.Names.ServiceAt(before.Name, target)
	if n, _ := s.Candidate(target); n.HasDuty() {
		r.Target, r.Version = target, versionOf(c.View(), target)
	} else if !s.IsExclusive() {
		c.endInTurn(ctx, before, hosts, r)
		return
	}
	_ = c.Holds.SendAll(ctx, hosts, r) // the holds end by themselves, too
}

// After a failed move, turnLimit is how long one host may take to claim the free duty. All turns end after allTurnsLimit.
const turnLimit, allTurnsLimit = 300 * time.Millisecond, time.Second

// endInTurn ends holds in the order in which hosts take over. Hosts that are let go at once still see each other as
// held back, and without a lease each of them would take the duty.
func (c *Moves) endInTurn(ctx context.Context, s roster.Service, hosts []roster.Host, r HoldArgs) {
	isTaken := func(v *catalog.View) bool {
		return slices.ContainsFunc(roster.InAllSites(v, s.Name, nil).RivalsOf(hosts[0].Address).Candidates, roster.Candidate.HasDuty)
	}
	place := func(h roster.Host) int {
		n, _ := s.Candidate(h.Address)
		return n.Turn
	}
	turns, cancel := context.WithTimeout(ctx, allTurnsLimit)
	defer cancel()
	var sending sync.WaitGroup
	for _, h := range slices.SortedFunc(slices.Values(hosts), func(a, b roster.Host) int { return place(a) - place(b) }) {
		sending.Go(func() { _ = c.Holds.SendAll(ctx, []roster.Host{h}, r) })
		awaitView(turns, c.View, turnLimit, isTaken)
	}
	sending.Wait()
}

// confirmCloud waits until the cloud delivers the addresses of an alias to its new active host.
func (c *Moves) confirmCloud(ctx context.Context, alias string, host catalog.Owner, begin time.Time) control.Step {
	doubt, began := "", false
	for {
		r := c.Clouds.AskCloud(ctx, host, cloudduty.CloudArgs{Alias: alias})
		if r != nil && r.Delivered {
			return control.Step{Alias: alias, Text: fmt.Sprintf("the cloud has moved the address, %.1f s after the command", time.Since(begin).Seconds())}
		}
		if r != nil && r.Doubt != "" {
			doubt = " (" + r.Doubt + ")"
		}
		if began = began || r != nil && !r.Released; began && r != nil && r.Released {
			return control.Step{Alias: alias, Text: "NOT MOVED, because the cloud did not move the address" + doubt + ". " + c.Names.Label(host) + " has given the service up: mrkmctl why " + string(shell.Word(alias)), Failed: true}
		}
		select {
		case <-time.After(cloudPoll):
		case <-ctx.Done():
			return control.Step{Alias: alias, Text: "the cloud has NOT MOVED the address yet" + doubt + ": mrkmctl why " + string(shell.Word(alias)), Failed: true}
		}
	}
}

// cloudPoll is how often a move asks the new active host about the cloud.
const cloudPoll = 200 * time.Millisecond

// moveEnds returns the active host, and the host that a move leads to, which is the named one or
// the standby. The error says why that cannot take over. With force, it may be a host that fails clients.
func (c *Moves) moveEnds(
	ctx context.Context, s roster.Service, to string, found comparisons, force bool,
) (from roster.Host, target catalog.Owner, err error) {
	refuse := func(format string, args ...any) (roster.Host, catalog.Owner, error) {
		return from, target, control.Errorf(control.Conflict, format, args...)
	}
	if len(s.Candidates) == 0 {
		return from, target, c.Names.UnknownAlias(s.Name)
	}
	if err := c.Holds.RefusePaused(s.Name); err != nil {
		return from, target, err
	}
	if s.Candidates[0].Form != roster.Single {
		return refuse("%s cannot be moved: its files describe no single active host (vip, on-activate or dns: active)", s.Name)
	}
	if s.Follows() {
		return refuse("%s follows the primary of another tool, and is of no use on a replica: switch over with that tool", s.Name)
	}
	active := s.Select(roster.Candidate.HasDuty)
	if len(s.Sites()) > 1 {
		return refuse("%s is active in each site, so name one of its hosts in the site that you mean: mrkmctl move %s HOST", s.Name, shell.Word(s.Name))
	}
	if len(active) != 1 {
		return refuse("%s is active on %d hosts now; mrkmctl why %s", s.Name, len(active), shell.Word(s.Name))
	}
	next, _ := s.Standby()
	if from, target = active[0].Host, next.Address; to != "" {
		if target, err = c.Names.Member(to); err != nil {
			return from, target, err
		}
	}
	switch next, publishes := s.Candidate(target); {
	case target == from.Address:
	case !target.IsValid() && c.failing(s.Name, found) != "":
		return refuse("no other host can take over %s: %s. Correct that, or name a host: mrkmctl move %s HOST --force",
			s.Name, c.failing(s.Name, found), shell.Word(s.Name))
	case !target.IsValid() && slices.ContainsFunc(s.Candidates, isRemote):
		return refuse("no other host in the site %s can take over %s. To move it to another site, name a host: mrkmctl move %s %s",
			from.Site, s.Name, shell.Word(s.Name), shell.Word(s.Select(isRemote)[0].Label()))
	case !target.IsValid():
		return refuse("no other host can take over %s; mrkmctl why %s says why", s.Name, shell.Word(s.Name))
	case !publishes:
		return refuse("%s does not have the service %s", c.Names.Label(target), s.Name)
	case found.onlyFails(next) && force, next.Unready && next.Readiness == roster.Doubtful && found[target].Fails == "" && (force || next.Demoted != 0):
	case found.onlyFails(next):
		return from, target, refuseFailing(s.Name, next, found[target].Fails)
	case next.Readiness != roster.Ready, found[target].Fails != "":
		return refuse("%s cannot take over %s now, so nothing was moved: %s", next.Label(), s.Name, c.hindrance(ctx, s.Name, next))
	}
	return from, target, nil
}

// AwaitReady waits for a while until a host can take over an alias.
func (c *Moves) AwaitReady(ctx context.Context, alias string, host catalog.Owner, limit time.Duration) {
	awaitView(ctx, c.View, limit, func(v *catalog.View) bool {
		n, _ := roster.InAllSites(v, alias, nil).Candidate(host)
		return n.Readiness == roster.Ready
	})
}

// awaitView waits for a while until the table shows something.
func awaitView(ctx context.Context, table func() *catalog.View, limit time.Duration, shows func(*catalog.View) bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for view := table(); ctx.Err() == nil && !shows(view); view = table() {
		select {
		case <-view.Superseded():
		case <-ctx.Done():
		}
	}
}

// versionOf returns the version of the records of a host, 0 if the table has none.
func versionOf(v *catalog.View, host catalog.Owner) uint64 {
	if m, _ := v.Member(host); m.Set != nil {
		return m.Set.Version()
	}
	return 0
}

// hindrance returns why a host is not ready to take over an alias, and what to do.
func (c *Moves) hindrance(ctx context.Context, alias string, host roster.Candidate) string {
	if host.Reserved && !host.Remote {
		return "it never takes over by itself. To make it the primary all the same, run there: mrkmctl promote " + string(shell.Word(alias))
	}
	if f, found := c.Survey.Assess(ctx).Hindrance(alias, host.Address); found {
		return strings.TrimSuffix(f.Text+". "+f.Remedy, ". ")
	}
	return "mrkmctl why " + string(shell.Word(alias)) + " tells the reason"
}

// MoveHere moves an alias to this host as soon as that may take over.
func (c *Moves) MoveHere(ctx context.Context, alias string) ([]control.Step, error) {
	c.AwaitReady(ctx, alias, c.View().Self(), call.Timeout) // otherwise the move says why
	o := control.Order{Action: control.Move, Alias: alias, To: c.View().Self().String()}
	if err := c.Keys.refuseOrder(o); err != nil {
		return nil, err
	}
	return c.Move(ctx, o, cmp.Or(control.User(ctx), "an operator"), time.Now()) // also if its file differs
}

// moveTime bounds a planned move, apart from the time of its units. Afterwards every node may take over again.
const moveTime = 30 * time.Second
