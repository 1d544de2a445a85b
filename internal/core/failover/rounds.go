package failover

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	"murakumo/internal/core/catalog"
)

// RoundRule defines how rounds change the duty.
type RoundRule struct {
	// StartDelay is the time before the first round, Interval the time between rounds.
	StartDelay, Interval time.Duration
	// So many rounds in a row make the node active or inactive. Both are at least 1.
	Active, Inactive int
	// Init is the duty before the first round. With DutyUndefined, the first round decides.
	Init catalog.Duty
}

// Facts is what the table has about one alias, from the point of view of one node.
type Facts struct {
	// Present reports whether this node has a record of the alias, Active whether that record
	// is active.
	Present, Active bool
	Priority        catalog.Priority
	// Number is the transition number of our record. It is ahead of the state's if the state
	// folder was lost.
	Number uint64
	// Rival is a node with an active record of a better priority, or the zero Owner.
	Rival catalog.Owner
	// First reports that no other active record of our priority has a lower address. The first
	// node takes a released duty; the others count their rounds.
	First bool
	// Excluded is why this node takes no part in the cluster, "" if it does; see Situation.
	Excluded string
	// Releasing reports that a node of our priority or a better one is releasing the duty, and
	// its hook still runs.
	Releasing bool
	// Members are the other nodes that publish the alias.
	Members map[catalog.Owner]Member
}

// Member is what another node publishes about its duty.
type Member struct {
	Alive bool
	Duty  catalog.Duty
	// Number is that of its last transition, Activated that of the last one to active, Acted
	// that of the last one whose hook has ended.
	Number, Activated, Acted uint64
	// Released reports that it released its duty for another node.
	Released bool
	// Removed reports that an operator has removed it from the cluster. No rule depends on it.
	Removed bool
}

// ShouldBeActive reports whether the table makes this node the active one.
func (f Facts) ShouldBeActive() bool { return f.Active && !f.Rival.IsValid() && f.Excluded == "" }

// holder returns a node that may have what the hooks move, the lowest address of several, or the
// zero Owner.
func (f Facts) holder() catalog.Owner {
	var first catalog.Owner
	for owner, m := range f.Members {
		if m.holds() && (!first.IsValid() || owner.Less(first)) {
			first = owner
		}
	}
	return first
}

// Look reads the facts about an alias from a view. A host's own name has no duty. A static record
// has none either, but while it is active, it counts as a better priority: DNS answers it.
//
// known are the nodes that the caller remembers. If one of them is alive and no longer publishes the
// alias, the alias was removed there, after its hook had ended.
func Look(v *catalog.View, name string, known map[catalog.Owner]Holder) Facts {
	f := look(v, name)
	for owner, h := range known {
		if _, there := f.Members[owner]; there {
			continue
		}
		if m, _ := v.Member(owner); m.Status == catalog.Alive && m.Set != nil {
			f.Members[owner] = Member{Alive: true, Duty: catalog.DutyInactive, Number: h.Activation, Activated: h.Activation, Acted: h.Activation, Released: true}
		}
	}
	return f
}

func look(v *catalog.View, name string) Facts {
	f := Facts{First: true, Members: map[catalog.Owner]Member{}}
	n := v.Name(name)
	if n == nil {
		return f
	}
	self := v.Self()
	entries := n.Answers()
	for _, e := range entries {
		if e.Owner == self && e.Priority != catalog.Origin && !e.Static {
			// All records of one alias of one owner agree in these.
			f.Present, f.Active, f.Priority, f.Number = true, e.Active, e.Priority, e.Transition
		}
	}
	for _, e := range entries {
		if e.Owner == self || e.Priority == catalog.Origin {
			continue
		}
		if !e.Static {
			m := memberOf(e)
			m.Alive = true
			f.Members[e.Owner] = m
			f.Releasing = f.Releasing || m.releasing() && e.Priority <= f.Priority
			f.First = f.First && !(e.Active && e.Priority == f.Priority && e.Owner.Less(self))
		}
		if e.Active && e.Priority < f.Priority && !f.Rival.IsValid() {
			f.Rival = e.Owner
		}
	}
	for _, e := range n.Hidden() {
		if e.Owner == self || e.Priority == catalog.Origin || e.Static {
			continue
		}
		// A record set can arrive before the news that its owner is alive. Such a node is not dead.
		switch m, _ := v.Member(e.Owner); m.Status {
		case catalog.Unknown:
		case catalog.Left:
			// It left after its hooks had ended. Its last records may have been lost.
			f.Members[e.Owner] = Member{Duty: catalog.DutyInactive, Number: e.Transition, Activated: e.Activated, Acted: e.Transition, Released: true}
		default:
			member := memberOf(e)
			member.Removed = m.Status == catalog.Removed
			f.Members[e.Owner] = member
		}
	}
	return f
}

func memberOf(e catalog.Entry) Member {
	return Member{Duty: e.Duty, Number: e.Transition, Activated: e.Activated, Acted: e.Acted, Released: e.Released}
}

// claims reports whether the node published last that it has, or may get, what hooks move: it is
// active, the hook of its last activation has not ended, or it is releasing. After a failure of its
// service, on-inactivate does not count: it only removes what its own host has.
func (m Member) claims() bool {
	return m.Duty == catalog.DutyActive || m.Acted < m.Activated || m.releasing()
}

// holds reports whether the node is alive and claims what hooks move.
func (m Member) holds() bool { return m.Alive && m.claims() }

// releasing reports whether the node is releasing its duty and the hook still runs.
func (m Member) releasing() bool { return m.Released && m.Acted < m.Number }

// Holder is what a node remembers of another node that publishes the alias.
type Holder struct {
	// Activation is the number of its last transition to active, 0 for none.
	Activation uint64
	// Holding reports that it is alive and may have what the hooks move, Claimed that it may have
	// it, dead or alive.
	Holding, Claimed bool
	// Covered reports that our own hook started after its hook had ended, so its release changes
	// nothing for us.
	Covered bool
	// HeldAtCover reports that it was Holding when our hook started. If our hook fails, it still
	// has what the hook was to move.
	HeldAtCover bool
}

// RoundState is the state of one activity check. To begin, set the configured Duty and what an
// earlier run remembered. Steps do not change the maps of the state they were given.
type RoundState struct {
	Duty catalog.Duty
	// Against counts the rounds in a row that contradict Duty. While Duty is undefined, it counts
	// those that contradict the configuration, or in which another master comes first.
	Against int
	// Number is that of the last transition, Activated that of the last one to active.
	Number, Activated uint64
	// Released reports that the last transition released the duty for another node, and not
	// because the service failed.
	Released bool
	Others   map[catalog.Owner]Holder
	// Owed reports that our hook has to run again if this node is active: another node, which may
	// have moved something after our last hook, is no longer active.
	Owed bool
	// Vacated is the node that released the duty, if no node has taken it since; otherwise the zero
	// Owner.
	Vacated catalog.Owner
	// Predecessor is the node that was seen active last, if this one was not active since. No rule depends on it.
	Predecessor catalog.Owner
}

// Event is what happened: Round, TableChanged, Release or HookFailed.
type Event interface{ facts() Facts }

// Round is one round of the activity check.
type Round struct{ Facts Facts }

// TableChanged reports a change of the table between two rounds.
type TableChanged struct{ Facts Facts }

// Release releases the duty now: the daemon stops, or the alias is removed.
type Release struct {
	Facts  Facts
	Reason Reason
}

// HookFailed reports that the hook of the transition to active with this number failed. So it may
// have moved nothing.
type HookFailed struct {
	Facts  Facts
	Number uint64
}

func (e Round) facts() Facts        { return e.Facts }
func (e TableChanged) facts() Facts { return e.Facts }
func (e Release) facts() Facts      { return e.Facts }
func (e HookFailed) facts() Facts   { return e.Facts }

// StepRounds takes one event. The effects have all fields of a transition except name and address,
// which the driver adds.
func StepRounds(rule RoundRule, s RoundState, ev Event) (RoundState, []Effect) {
	f := ev.facts()
	s.Number = max(s.Number, f.Number)
	r := roundStep{RoundState: s.observe(f.Members), rule: rule, facts: f}
	r.notePredecessor()
	if f.Excluded != "" && r.Duty == catalog.DutyActive {
		r.change(catalog.DutyInactive, ReasonConflict, f.Excluded)
		r.Released = true
	}
	switch ev := ev.(type) {
	case Release:
		if r.Duty == catalog.DutyActive {
			why := "an operator or a reload takes the service off this host"
			if ev.Reason == ReasonShutdown {
				why = "the daemon stops"
			}
			r.change(catalog.DutyInactive, ev.Reason, why)
			r.Released = true
		}
		return r.RoundState, r.effects
	case HookFailed:
		if ev.Number == r.Activated {
			r.RoundState = r.uncover()
		}
	case Round:
		if !f.Present {
			// The alias was removed by hand. It may be added again.
			r.Against = 0
			return r.RoundState, nil
		}
		r.count()
	}
	if r.Vacated.IsValid() && r.Duty != catalog.DutyActive && f.ShouldBeActive() && f.First {
		reason := ReasonFailover
		if f.Priority == catalog.Master {
			reason = ReasonReturn
		}
		r.change(catalog.DutyActive, reason, fmt.Sprintf("%s released the service", r.Vacated))
	}
	// Only if DNS leads here. Otherwise, the next rounds make this node inactive.
	if r.Duty == catalog.DutyActive && r.Owed && f.ShouldBeActive() {
		r.change(catalog.DutyActive, ReasonReassert, "another host was active meanwhile")
	}
	return r.RoundState, r.effects
}

// roundStep is one step under way.
type roundStep struct {
	RoundState
	rule    RoundRule
	facts   Facts
	effects []Effect
}

// change makes a transition with a hook.
func (r *roundStep) change(to catalog.Duty, reason Reason, why string) {
	previous, because := r.Duty, r.causeOf(to, reason)
	r.Duty, r.Against, r.Released = to, 0, false
	r.Number++
	if to == catalog.DutyActive {
		r.Activated = r.Number
		r.RoundState = r.cover(r.facts.Members)
	}
	r.effects = append(r.effects, Effect{Transition: Transition{
		Kind: KindActivity, Status: to.String(), Previous: previous.String(), Reason: reason, Number: r.Number, Cause: because,
	}, Why: why})
}

// count counts a round, and changes the duty when enough of them contradict it.
func (r *roundStep) count() {
	f, wanted := r.facts, catalog.DutyInactive
	if f.ShouldBeActive() {
		wanted = catalog.DutyActive
	}
	given := r.Duty
	if given == catalog.DutyUndefined {
		given = expected(f.Priority)
	}
	switch {
	case wanted == catalog.DutyActive && r.Duty != wanted && f.Releasing:
		// Rounds are for a node that fails or is silent. This one is releasing, and hook-timeout
		// limits how long that takes.
		r.Against = 0
	case wanted != given:
		r.Against++
		if need := r.rule.need(wanted); r.Against >= need {
			r.change(wanted, reasonFor(r.Duty, wanted, f), why(need, f))
			r.Released = wanted == catalog.DutyInactive && f.Active // for a better priority
		}
	case r.Duty == given:
		r.Against = 0
	default:
		r.begin(given)
	}
}

// begin takes the duty that the configuration gives this node, because the first round agrees. After a first start or
// a reboot, a master has to run its hook, unless another node has what the hook would move.
func (r *roundStep) begin(given catalog.Duty) {
	reason, holder := why(1, r.facts), r.facts.holder()
	if given == catalog.DutyActive && !holder.IsValid() {
		if !r.facts.First && r.Against < r.rule.Active {
			r.Against++ // if several masters start together, one of them acts
			return
		}
		r.change(given, ReasonStart, reason)
		return
	}
	if given == catalog.DutyActive {
		reason = fmt.Sprintf("%s; %s is active, no hook until it releases", reason, holder)
	}
	r.Duty, r.Against = given, 0
	r.effects = append(r.effects, Effect{Initial: true, Transition: Transition{
		Kind: KindActivity, Status: given.String(), Previous: catalog.DutyUndefined.String(),
		Reason: ReasonStart, Number: r.Number,
	}, Why: reason})
}

// observe compares what other nodes publish with what we remember. It sets Owed if one is no longer
// active that our last hook does not cover, and Vacated if the duty was released.
func (s RoundState) observe(members map[catalog.Owner]Member) RoundState {
	held := s.Duty == catalog.DutyActive
	others := maps.Clone(s.Others)
	if others == nil {
		others = make(map[catalog.Owner]Holder, len(members))
	}
	for owner, m := range members {
		h, known := others[owner] // the zero Holder was never active and is not covered
		holding := m.holds()
		held = held || holding
		claimed := h.Claimed
		h.Claimed = m.claims()
		if claimed && !h.Claimed && m.Released {
			s.Vacated = owner
		}
		if m.Activated > h.Activation {
			// It ran its hook after ours, or before we knew it. It may already have released the duty
			// again, or be dead.
			h.Activation, h.Covered, h.HeldAtCover = m.Activated, false, false
			s.Owed = s.Owed || !holding
		}
		if h.Holding && !holding && !h.Covered {
			s.Owed = true
		}
		// It died while it was active without a hook, as with init-status.
		if !known && !m.Alive && m.Duty == catalog.DutyActive {
			s.Owed = true
		}
		h.Holding = holding
		others[owner] = h
	}
	for owner, h := range others {
		if _, there := members[owner]; !there && h.Holding {
			s.Owed = s.Owed || !h.Covered // its record is gone
			h.Holding = false
			others[owner] = h
		}
	}
	s.Others = others
	if held {
		s.Vacated = catalog.Owner{}
	}
	return s
}

// cover records that our own hook starts now, after all hooks of others that have ended.
func (s RoundState) cover(members map[catalog.Owner]Member) RoundState {
	s.Owed, s.Vacated = false, catalog.Owner{}
	s.Others = maps.Clone(s.Others)
	for owner, h := range s.Others {
		m, there := members[owner]
		h.Covered = !there || m.Acted >= m.Activated
		h.HeldAtCover = h.Holding
		s.Others[owner] = h
	}
	return s
}

// uncover reverts cover, because our hook failed. The hook runs again when the node that had what it
// was to move releases the duty, or now if that has happened already. It is not retried otherwise.
func (s RoundState) uncover() RoundState {
	s.Others = maps.Clone(s.Others)
	for owner, h := range s.Others {
		s.Owed = s.Owed || h.HeldAtCover && !h.Holding
		h.HeldAtCover = false
		if h.Holding {
			h.Covered = false
		}
		s.Others[owner] = h
	}
	return s
}

// covered returns the activations that our last hook came after, for the next run.
func (s RoundState) covered() map[catalog.Owner]uint64 {
	m := make(map[catalog.Owner]uint64)
	for owner, h := range s.Others {
		if h.Covered {
			m[owner] = h.Activation
		}
	}
	return m
}

// need returns how many rounds in a row lead to the duty.
func (r RoundRule) need(to catalog.Duty) int {
	if to == catalog.DutyActive {
		return r.Active
	}
	return r.Inactive
}

// expected returns the duty of a node that knows only its configuration.
func expected(p catalog.Priority) catalog.Duty {
	if p == catalog.Master {
		return catalog.DutyActive
	}
	return catalog.DutyInactive
}

// reasonFor returns the reason of a transition by rounds.
func reasonFor(from, to catalog.Duty, f Facts) Reason {
	switch {
	case from == catalog.DutyUndefined && !(to == catalog.DutyActive && f.Priority != catalog.Master):
		return ReasonStart
	case to == catalog.DutyActive && f.Priority == catalog.Master:
		return ReasonReturn // our own record is active again
	case to == catalog.DutyActive:
		return ReasonFailover // no better priority is active
	case f.Rival.IsValid():
		return ReasonReturn // a better priority is active again
	}
	return ReasonFailover // our own record is inactive
}

// why returns in words what the rounds found.
func why(rounds int, f Facts) string {
	what := "this host is the master"
	switch {
	case f.Excluded != "":
		what = f.Excluded
	case !f.Active:
		what = "this host is unhealthy"
	case f.Rival.IsValid():
		what = fmt.Sprintf("%s is active and has a better priority", netip.Addr(f.Rival))
	case f.Priority != catalog.Master:
		what = "no host of a better priority is active"
	}
	return fmt.Sprintf("%s, %s", what, inARow(rounds, "round"))
}
