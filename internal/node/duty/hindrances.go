package duty

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"murakumo/internal/core/catalog"
	"murakumo/internal/core/hindrance"
	"murakumo/internal/core/problem"
	"murakumo/internal/core/roster"
)

// This file collects the hindrances of a duty for package hindrance, and keeps their waiver.

// NoteProblems takes all problems of this host from a look. It wakes the duties whose hindrances have changed.
func (d *Duties) NoteProblems(all []problem.Problem) {
	seen := hindrance.Select(all, d.Self)
	before := *d.looked.Swap(&seen)
	if len(seen)+len(before) == 0 {
		return
	}
	for name, x := range d.single.List() {
		if seen.Differs(before, name) {
			x.driver.Wake()
		}
	}
}

// hindrances returns the problems that speak against this host now. It waits for nothing.
func (x *Duty) hindrances() []problem.Problem {
	all := slices.Concat(x.membershipProblems(), x.addressProblems(), x.keyProblems(), x.units.Hindrances(),
		x.resources.Hindrances(), x.unreachedProblems(), x.differences())
	if x.db != nil {
		all = append(all, x.db.Hindrances()...)
	}
	return append(all, x.looked.Load().Of(x.name)...)
}

// judge returns what the hindrances mean for the failover.
func (x *Duty) judge(isActive bool) hindrance.Verdict {
	all := x.hindrances()
	if len(all) == 0 {
		return hindrance.Verdict{}
	}
	return hindrance.Judge(all, hindrance.Case{Alias: x.name, IsActive: isActive, Waiver: x.waiver.inForce(), Rivals: x.rivals()})
}

// rivals returns the other living candidates.
func (x *Duty) rivals() (all []hindrance.Rival) {
	view := x.Catalog.View()
	for _, e := range view.Rivals(x.name).Entries() {
		if member, _ := view.Member(e.Owner); e.Owner != x.Self && member.Status == catalog.Alive {
			all = append(all, hindrance.Rival{Candidate: e.Candidate(), IsActive: e.Duty == catalog.DutyActive, IsDrained: e.Drained})
		}
	}
	return all
}

// text returns a problem of this host in words; nil has none.
func (x *Duty) text(p *problem.Problem) string {
	if p == nil {
		return ""
	}
	label := func(host catalog.Owner) string {
		return cmp.Or(roster.HostOf(x.Catalog.View(), host, nil).Name, host.String())
	}
	peer := ""
	if len(p.Peers) > 0 {
		peer = label(p.Peers[0])
	}
	return p.Words(label(x.Self), peer).Text()
}

// waiver is the [hindrance.Waiver] of one duty, with its end.
type waiver struct {
	mu    sync.Mutex // guards what follows
	kind  hindrance.Waiver
	until time.Time
}

func (w *waiver) inForce() hindrance.Waiver {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().Before(w.until) {
		return w.kind
	}
	return hindrance.NoWaiver
}

// extend lets the waiver last for a time from now. A stronger one that is in force keeps its kind.
func (w *waiver) extend(kind hindrance.Waiver, lasts time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Now().Before(w.until) {
		kind = max(kind, w.kind)
	}
	w.kind = kind
	w.until = time.Now().Add(lasts)
}

// Waive lets some hindrances of an alias not count for a time, because a move leads here. A time of 0 ends that.
func (d *Duties) Waive(alias string, kind hindrance.Waiver, lasts time.Duration) {
	if x := d.single.Get(alias); x != nil {
		x.waiver.extend(kind, lasts)
		x.driver.Wake()
		time.AfterFunc(lasts, x.driver.Wake)
	}
}
