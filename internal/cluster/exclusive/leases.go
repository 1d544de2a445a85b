// Package exclusive has the leases of this node's exclusive aliases: with them, two nodes are never active at once.
package exclusive

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/cluster/arbiter"
	"murakumo/internal/cluster/state"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/lease"
	"murakumo/internal/lib/deflate"
	"murakumo/internal/lib/task"
	"murakumo/internal/lib/wake"
)

// Patience is how long a command waits for voters that do not answer.
const Patience = time.Second

// Options are what leases need.
type Options struct {
	Log     *slog.Logger
	Catalog *catalog.Catalog
	ID      lease.ID
	Voters  []netip.Addr // of the arbiter; none: there is none, and no alias is exclusive
	Length  time.Duration
	Folder  string // see [arbiter.Options]
	Now     func() lease.Instant
	Kept    map[string]lease.Handover // of the last run
	// Send sends a message to the leases of another node.
	Send func(to catalog.Owner, b []byte)
	// Changed is called when the lease of an alias allows something else, or has another holder.
	Changed func(alias string)
	// Complete is closed when the table has what other nodes know.
	Complete <-chan struct{}
	// Hosts returns the nodes that are alive, with a zero time, and those that are missed, with the time of their death. After a power cut
	// of all hosts, no node has the records of one that is not back.
	Hosts func() map[netip.Addr]time.Time
}

// Leases are the leases of this node's exclusive aliases.
type Leases struct {
	Options
	Arbiter *arbiter.Arbiter // nil: there is none

	keeper *lease.Keeper
	// others has the result of Others for each alias, as of a view. Only the keeper uses them.
	others map[string][]catalog.Owner
	view   *catalog.View

	mu      sync.Mutex // guards what follows, and Kept
	begun   bool
	running task.Task                // of the keeper
	all     map[string]*lease.Driver // by alias; nil before Begin
	// exempt has the aliases that became exclusive while this node was active for them. It stays active without a
	// lease until it has had one.
	exempt map[string]bool
}

// The first byte of a message between daemons is its destination.
const (
	forArbiter = 'a'
	forLease   = 'l'
	forLeases  = 'L' // compressed
)

// ID identifies this node for ever. The machine and the address are part of it, because a disk can be cloned.
func ID(stored uint64, machine string, self catalog.Owner) lease.ID {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(nil, stored))
	h.Write([]byte(machine + "\n" + self.String()))
	return lease.ID(binary.BigEndian.Uint64(h.Sum(nil)) | 1)
}

// New returns the leases of a node. Nothing runs before Begin.
func New(o Options) *Leases {
	l := &Leases{Options: o, all: map[string]*lease.Driver{}, others: map[string][]catalog.Owner{}, exempt: map[string]bool{}}
	if l.Now == nil {
		l.Now = lease.Now
	}
	if len(o.Voters) > 0 {
		l.Arbiter = arbiter.New(arbiter.Options{
			Self: o.Catalog.View().Self(), Voters: o.Voters, Folder: o.Folder, Log: o.Log,
			MayStandIn: o.Catalog.View().Site() != "",
			Send:       func(to netip.Addr, b []byte) { o.Send(to, append([]byte{forArbiter}, b...)) },
			Hosts:      l.reachable,
		})
	}
	l.keeper = lease.NewKeeper(lease.Options{
		ID: o.ID, Arbiter: l.Arbiter, Now: l.Now, Log: o.Log, Others: l.othersOf, Send: l.sendPromises,
		Changed: func(name string) { l.leased(name); l.Changed(name) },
	})
	return l
}

// reachable returns the nodes that are alive.
func (l *Leases) reachable() (up []netip.Addr) {
	for m := range l.Catalog.View().Members() {
		if m.Status == catalog.Alive {
			up = append(up, m.Owner)
		}
	}
	return up
}

// Receive handles a message of another daemon. It does not block.
func (l *Leases) Receive(from catalog.Owner, b []byte) {
	if len(b) == 0 || l.Arbiter == nil {
		return
	}
	switch b[0] {
	case forArbiter:
		l.Arbiter.Receive(from, b[1:])
	case forLease, forLeases:
		m, err := unpack(b)
		if err != nil {
			l.Log.Debug("ignored a malformed message about a lease", "peer", from, "error", err)
			return
		}
		l.keeper.Receive(from, m)
	}
}

func unpack(b []byte) (m lease.Message, err error) {
	text := b[1:]
	if b[0] == forLeases {
		if text, err = deflate.Expand(text); err != nil {
			return m, err
		}
	}
	return m, json.Unmarshal(text, &m)
}

// sendPromises sends a message of the keeper, and a long list as several.
func (l *Leases) sendPromises(to catalog.Owner, m lease.Message) {
	pack := func(items []lease.Item) []byte {
		m.Item, m.More = items[0], items[1:]
		b, _ := json.Marshal(m) // it can always be encoded
		if len(m.More) > 0 {
			return deflate.Append([]byte{forLeases}, b)
		}
		return append([]byte{forLease}, b...)
	}
	for _, b := range deflate.Packets(append(m.More, m.Item), pack) {
		l.Send(to, b)
	}
}

// othersOf is Others for the keeper, which asks for each lease several times a second.
func (l *Leases) othersOf(name string) []catalog.Owner {
	if v := l.Catalog.View(); v != l.view {
		l.view = v
		clear(l.others)
	}
	if _, known := l.others[name]; !known {
		l.others[name] = Others(l.view, name)
	}
	return l.others[name]
}

// Begin starts the drivers. trusted reports that the disk no longer has what the last run handed over, so
// that no later run can use it again.
func (l *Leases) Begin(ctx context.Context, trusted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun, l.running = true, task.Start(ctx, l.keeper.Run)
	if !trusted {
		l.Kept = nil
	}
	for name := range l.all {
		l.start(name)
	}
}

// IsKept reports whether the last run handed over the lease of an alias.
func (l *Leases) IsKept(name string) bool { _, kept := l.Kept[name]; return kept }

// Add adds the lease of an alias. active reports that this node is active already.
func (l *Leases) Add(name string, active bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all[name] = nil
	if active && !l.IsKept(name) {
		l.exempt[name] = true
	}
	if l.begun {
		l.start(name)
	}
}

// Remove ends the lease of an alias, if it has one.
func (l *Leases) Remove(name string) {
	l.mu.Lock()
	k := l.all[name]
	delete(l.all, name)
	delete(l.exempt, name)
	l.mu.Unlock()
	if k != nil {
		k.End()
	}
}

// start starts the driver of an alias. Callers hold mu.
func (l *Leases) start(name string) {
	begin := lease.New(l.ID, rand.Uint64())
	if h, ok := l.Kept[name]; ok {
		delete(l.Kept, name) // the alias can be removed, and added again when another node has the lease
		begin = lease.Resume(l.ID, rand.Uint64(), l.Now(), state.BootID(), h)
	}
	l.all[name] = l.keeper.Add(name, begin)
}

// Candidates returns the nodes that may take the lease of an alias, dead ones included: they can take it when they
// return.
func Candidates(v *catalog.View, name string) (entries []catalog.Entry) {
	n := v.Name(name)
	for _, e := range slices.Concat(n.Entries(), n.Hidden()) {
		if m, _ := v.Member(e.Owner); e.Candidate().Lease != 0 && m.Status != catalog.Removed {
			entries = append(entries, e)
		}
	}
	return entries
}

// Others returns the other nodes among them.
func Others(v *catalog.View, name string) (all []catalog.Owner) {
	for _, e := range Candidates(v, name) {
		if e.Owner != v.Self() && !slices.Contains(all, e.Owner) {
			all = append(all, e.Owner)
		}
	}
	return all
}

// Need is what a duty needs of its lease; see [lease.Wish].
type Need struct {
	Wanted bool
	// Released reports that no hook runs any more that needs it.
	Released    bool
	UnitsMayRun bool
	Keep        bool
	Fence       time.Duration
}

// Want asks for the lease of an alias, or releases it.
func (l *Leases) Want(name string, n Need) {
	if k := l.Get(name); k != nil {
		w := l.wish(name, n.Wanted)
		w.UnitsMayRun, w.Keep, w.Fence = n.UnitsMayRun, n.Keep, n.Fence
		k.Want(w, n.Released)
	}
}

// Fence returns how much longer than its own lease this node waits for the present holder of an alias. own is the
// fence of this node: it counts, too, if the arbiter does not know the holder.
func (l *Leases) Fence(name string, own time.Duration) time.Duration {
	k := l.Get(name)
	if k == nil {
		return 0
	}
	switch v, _ := k.Value(); {
	case v.Holder == 0:
		return max(own, v.Fence)
	case v.Released:
		return 0
	default:
		return v.Fence
	}
}

// longAbsence is after which time a node that is gone is no candidate until it returns. While the arbiter lists it, the holder cannot
// renew the lease by promises, and stops if the voters lose their majority, too.
const longAbsence = 24 * time.Hour

func (l *Leases) wish(name string, wanted bool) lease.Wish {
	w := lease.Wish{Active: wanted, Length: l.Length, Candidates: []lease.ID{l.ID}}
	v := l.Catalog.View()
	candidates := Candidates(v, name)
	w.Partial = !wake.IsClosed(l.Complete) || wanted && l.lacksRecords(v, name, candidates)
	for _, e := range candidates {
		w.Above = max(w.Above, e.Transition)
		if m, _ := v.Member(e.Owner); m.Status == catalog.Alive || m.Since.IsZero() || time.Since(m.Since) < longAbsence {
			w.Candidates = append(w.Candidates, lease.ID(e.Candidate().Lease))
		}
	}
	slices.Sort(w.Candidates)
	w.Candidates = slices.Compact(w.Candidates)
	return w
}

// lacksRecords reports whether the arbiter may list a node whose records are in no table, and that has not been gone for long.
func (l *Leases) lacksRecords(v *catalog.View, name string, candidates []catalog.Entry) bool {
	if k := l.Get(name); k != nil && k.Grant().Token != 0 { // otherwise the value can be old
		value, _ := k.Value()
		if !hasUnknown(value, candidates, l.ID) {
			return false
		}
	}
	for o, since := range l.Hosts() {
		if m, _ := v.Member(o); m.Set == nil && (since.IsZero() || time.Since(since) < longAbsence) {
			return true
		}
	}
	return false
}

// hasUnknown reports whether the arbiter lists a node, other than self, that is not a candidate in the table.
func hasUnknown(v lease.Value, candidates []catalog.Entry, self lease.ID) bool {
	return slices.ContainsFunc(v.Candidates, func(id lease.ID) bool {
		return id != self && !slices.ContainsFunc(candidates, func(e catalog.Entry) bool { return lease.ID(e.Candidate().Lease) == id })
	})
}

// leased notes that this node has had a lease: from then on, it is active only with one.
func (l *Leases) leased(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if k := l.all[name]; k != nil && k.Holder() == l.ID {
		delete(l.exempt, name)
	}
}

// Names returns the aliases for which this node needs a lease to stay active.
func (l *Leases) Names() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(l.all)), func(name string) bool { return l.exempt[name] })
}

// Get returns the lease of an alias, nil if there is none.
func (l *Leases) Get(name string) *lease.Driver {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.all[name]
}

// Token returns the token of the lease that this node holds and need not release, else 0.
func (l *Leases) Token(name string) uint64 {
	if k := l.Get(name); k != nil {
		if g := k.Grant(); g.Allowed() {
			return g.Token
		}
	}
	return 0
}

// Holder returns the node that has the lease of an alias, as far as this one knows.
func (l *Leases) Holder(name string) catalog.Owner {
	if k := l.Get(name); k != nil {
		id := k.Holder()
		for _, e := range Candidates(l.Catalog.View(), name) {
			if lease.ID(e.Candidate().Lease) == id {
				return e.Owner
			}
		}
	}
	return catalog.Owner{}
}

// Awaits returns the hosts of which one has to return before an alias can become active here: the arbiter lists only those, and none responds.
// Nobody but the operator knows whether they still work. It is nil if this host need not wait, and empty if no host knows them any more.
func (l *Leases) Awaits(name string) []catalog.Owner {
	k := l.Get(name)
	if k == nil || !wake.IsClosed(l.Complete) || !l.Arbiter.Works() { // a single voter may have an old list
		return nil
	}
	v, version := k.Value()
	if version == 0 || v.IsFree() || slices.Contains(v.Candidates, l.ID) {
		return nil
	}
	listed, working := Listed(l.Catalog.View(), name, v, l.Hosts())
	if len(working) > 0 {
		return nil
	}
	return listed
}

// Listed returns the hosts that may take a lease after a silence, as the arbiter has them, and which of them respond. If no table has the
// records of one of them, it can be any of hosts, see [Options], without records.
func Listed(view *catalog.View, name string, v lease.Value, hosts map[netip.Addr]time.Time) (all, working []catalog.Owner) {
	all = []catalog.Owner{}
	candidates := Candidates(view, name)
	for _, e := range candidates {
		if !slices.Contains(v.Candidates, lease.ID(e.Candidate().Lease)) || slices.Contains(all, e.Owner) {
			continue
		}
		all = append(all, e.Owner)
		if m, _ := view.Member(e.Owner); e.Owner == view.Self() || m.Status != catalog.Dead && m.Status != catalog.Left {
			working = append(working, e.Owner)
		}
	}
	if !hasUnknown(v, candidates, 0) {
		return all, working
	}
	for _, o := range slices.SortedFunc(maps.Keys(hosts), netip.Addr.Compare) {
		m, _ := view.Member(o)
		if m.Set != nil {
			continue
		}
		all = append(all, o)
		if m.Status != catalog.Dead { // after a restart, it may still come
			working = append(working, o)
		}
	}
	return all, working
}

// Env returns what the hooks of an exclusive alias get: the token, and the time at which the lease ends unless it is
// renewed.
func (l *Leases) Env(name string) []string {
	k := l.Get(name)
	if k == nil || k.Grant().Token == 0 {
		return nil
	}
	end := time.Now().Add(k.Left())
	return []string{fmt.Sprintf("MURAKUMO_TOKEN=%d", k.Grant().Token), fmt.Sprintf("MURAKUMO_DEADLINE=%d", end.Unix())}
}

// Lifetime returns how long the kernel may keep the virtual IPs of an alias without hearing from this daemon. limited is
// false if the alias is not exclusive.
func (l *Leases) Lifetime(name string) (longest time.Duration, limited bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k, exclusive := l.all[name]
	switch {
	case !exclusive || l.exempt[name]:
		return 0, false
	case k == nil:
		return 0, true
	}
	return k.AddressLifetime(), true
}

// End ends all drivers, and returns the leases that this node still holds, for the next run.
func (l *Leases) End() map[string]lease.Handover {
	l.mu.Lock()
	all, running := maps.Clone(l.all), l.running
	l.mu.Unlock()
	running.End()
	kept := map[string]lease.Handover{}
	for name, k := range all {
		if k == nil {
			continue
		}
		if h, ok := k.Handover(state.BootID()); ok {
			kept[name] = h
		}
	}
	return kept
}
