package duty

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"murakumo/internal/database/rules"
	"murakumo/internal/report/control"
)

// This file is about hosts that become the primary only when an operator promotes them.

// neverTakesOver is the obstacle of such a host.
const neverTakesOver = "never takes over (takes-over: false)"

// promotionTime is how long an operator's order to promote a host is valid.
const promotionTime = time.Minute

// promotion is such an order. It is zero without one. lost are the hosts that the operator has given up, with their data.
type promotion struct {
	until time.Time
	lost  []netip.Addr
}

func (r *Database) promote(p promotion) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.promoted = p
}

// promotion returns the order that is valid now.
func (r *Database) promotion() promotion {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !time.Now().Before(r.promoted.until) {
		return promotion{}
	}
	return r.promoted
}

func (r *Database) isPromoted() bool { return !r.promotion().until.IsZero() }

// isReserved reports whether this host may not take over by itself. The last primary may: an operator has made it one.
func (r *Database) isReserved() bool {
	if r.cfg.TakesOver || r.adopted.Load() || r.isPromoted() {
		return false
	}
	return r.note().Primary != r.Self
}

// note returns the newest note that this host has heard of, without asking.
func (r *Database) note() (n rules.Topology) {
	if k := r.Leases.Get(r.name); k != nil {
		v, _ := k.Value()
		n, _ = noteOf(v.Data)
	}
	return n
}

// DataHosts returns the hosts with this database that the arbiter knows. Those that have been silent since this daemon started are in no table.
func (r *Database) DataHosts() []netip.Addr {
	n := r.note()
	all := slices.Clone(n.DataHosts)
	for _, g := range n.SyncGroups {
		all = append(all, g.Hosts...)
	}
	return all
}

// CanPromote returns why this host cannot become the primary, nil if it can, and when its newest transaction was committed; zero: nobody knows.
func (r *Database) CanPromote(ctx context.Context) (before rules.State, newest time.Time, err error) {
	before = r.await(ctx, func(s rules.State) bool { return s.Polls.HasStatus && s.Data.SystemID != "" })
	return before, r.newest(), refuseOrder(r.name, control.Promote, before, r.cfg)
}

// Promote lets this host take over once, also if it never does so by itself. The data of the hosts that are lost are given up.
func (r *Database) Promote(ctx context.Context, lost []netip.Addr) {
	r.Journal.Add(control.Commanded(ctx, r.name, "ordered the promotion of this host"))
	r.promote(promotion{time.Now().Add(promotionTime), lost})
	r.duty.driver.Wake()
}

// EndPromotion ends that, if this host has not taken over.
func (r *Database) EndPromotion() { r.promote(promotion{}) }
