package lease

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"murakumo/internal/lib/wake"
)

const (
	// hurried is the time between two Ticks of a lease that is to change hands.
	hurried = Interval / 6
	// gatherFor is the least time between two sendings. What many aliases want at about the same time leaves together.
	gatherFor = 5 * time.Millisecond
	// giveBackFor is how long a driver that has ended tries to write that its lease is released. That outlasts an election, and a
	// SwapAll that gets no answer.
	giveBackFor = MinLength + time.Second
	// maxMessages bounds the messages of other nodes that wait.
	maxMessages = 4096
)

// Options are what a Keeper needs. None of the functions may block.
type Options struct {
	ID      ID
	Arbiter Arbiter
	Now     func() Instant
	// Others returns the other candidates of an alias. Only Run calls it.
	Others func(alias string) []netip.Addr
	// Send sends a message to the Keeper of another node. It may get lost.
	Send func(to netip.Addr, m Message)
	// Changed is called when Grant or Holder returns something else for an alias.
	Changed func(alias string)
	Log     *slog.Logger
}

// Keeper runs Step for all leases of a node, with one goroutine and one timer.
//
// It has one ReadAll and one SwapAll under way at most. Meanwhile, each lease keeps only its latest Read and its latest Swap: to
// the rules, the earlier ones are lost. So a slow arbiter gets fewer requests, and not more.
type Keeper struct {
	Options
	wake wake.Signal

	mu       sync.Mutex // guards jobs and messages
	jobs     []func()   // for Run
	messages []received

	// Only Run uses what follows.
	drivers           map[string]*Driver
	now               Instant   // of this pass
	clock             time.Time // the same for timers
	due               time.Time // no driver needs a Tick before; zero: there is none
	sent              time.Time
	reads             map[string]bool
	swaps             map[*Driver]Swap
	asks              map[string]Ask
	reading, swapping bool
	rounds            map[roundKey]round
}

// NewKeeper returns a keeper without leases; Run starts it.
func NewKeeper(o Options) *Keeper {
	return &Keeper{
		Options: o, wake: wake.New(), drivers: map[string]*Driver{},
		reads: map[string]bool{}, swaps: map[*Driver]Swap{}, asks: map[string]Ask{}, rounds: map[roundKey]round{},
	}
}

// Add adds the lease of an alias, with a state from New or Resume. An earlier driver of the alias must have ended.
func (k *Keeper) Add(alias string, s State) *Driver {
	d := &Driver{keeper: k, alias: alias, hash: hashOf(alias), wish: s.Wish, state: s, grant: grantOf(s, k.Now())}
	k.post(func() {
		k.drivers[alias] = d
		k.tick(d)
	})
	return d
}

// post makes Run do something. It does not block.
func (k *Keeper) post(job func()) {
	k.mu.Lock()
	k.jobs = append(k.jobs, job)
	k.mu.Unlock()
	k.wake.Set()
}

// Run keeps the leases as wanted until ctx is done. Then it ends all drivers, and returns nil. It may be called once.
func (k *Keeper) Run(ctx context.Context) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	calling, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for done := ctx.Done(); ; {
		ended := ctx.Err() != nil // before the pass: Released may have come already
		k.pass()
		if ended {
			done = nil
			for _, d := range k.drivers {
				k.end(d)
			}
			if len(k.drivers) == 0 {
				return nil
			}
		}
		next := k.due
		if len(k.asks) > 0 || len(k.reads) > 0 && !k.reading || len(k.swaps) > 0 && !k.swapping {
			if at := k.sent.Add(gatherFor); k.clock.Before(at) {
				next = at
			} else {
				k.sent = k.clock
				k.ask()
				k.read(calling, &calls)
				k.swap(calling, &calls)
			}
		}
		if timer.Stop(); !next.IsZero() {
			timer.Reset(time.Until(next))
		}
		select {
		case <-done:
		case <-k.wake:
		case <-timer.C:
		}
	}
}

// pass handles all that has come, and the Ticks that are due.
func (k *Keeper) pass() {
	k.mu.Lock()
	jobs, messages := k.jobs, k.messages
	k.jobs, k.messages = nil, nil
	k.mu.Unlock()
	// The clocks are read after that: the wait for a lease must not begin before the message that causes it has arrived.
	k.now, k.clock = k.Now(), time.Now()
	for _, job := range jobs {
		job()
	}
	for _, m := range messages {
		k.handle(m.from, m.Message)
	}
	if k.clock.Before(k.due) {
		return
	}
	k.due = time.Time{}
	for _, d := range k.drivers {
		if k.clock.Before(d.due) {
			k.plan(d, d.due)
		} else {
			k.tick(d)
		}
	}
}

// beat returns the next time at which the clock shows a multiple of every. So all leases have their Ticks together.
func (k *Keeper) beat(every time.Duration) time.Time {
	return k.clock.Add(every - time.Duration(k.clock.UnixNano())%every)
}

// plan makes sure that a driver gets a Tick at this time, if not before.
func (k *Keeper) plan(d *Driver, at time.Time) {
	if at.Before(d.due) {
		d.due = at
	}
	if k.due.IsZero() || d.due.Before(k.due) {
		k.due = d.due
	}
}

func (k *Keeper) tick(d *Driver) {
	d.mu.Lock()
	wish, turns := d.wish, d.turns
	d.mu.Unlock()
	if d.isEnding() {
		wish.Active, wish.Keep = false, false
	}
	d.due = k.beat(Interval)
	k.step(d, Tick{wish})
	d.mu.Lock()
	d.heard = turns
	d.mu.Unlock()
}

// step passes an event to the rules, and notes what is to be sent. It reports whether they give a promise.
func (k *Keeper) step(d *Driver, ev Event) (promised bool) {
	if k.drivers[d.alias] != d {
		return false
	}
	if swapped, ok := ev.(Swapped); ok && d.isEnding() {
		ev = Seen{swapped.Swap.Value, swapped.Version} // it takes nothing any more
	}
	s, effects := Step(d.state, k.now, ev)
	if d.publish(s, k.now) {
		k.Changed(d.alias)
	}
	for _, e := range effects {
		switch e := e.(type) {
		case Read:
			k.reads[d.alias] = true
		case Swap:
			e.Value.Nonce = rand.Uint64()
			k.swaps[d] = e
		case Ask:
			k.asks[d.alias] = e
		case Promise:
			promised = true
		default:
			k.log(d, e)
		}
	}
	switch {
	case d.isEnding() && (!s.owesRelease() || k.now.longest(*d.endedAt) >= giveBackFor):
		k.remove(d)
	case s.Holding:
		k.plan(d, k.clock.Add(s.Left(k.now)))
	case s.Wish.Active || s.owesRelease():
		k.plan(d, k.beat(hurried))
	default:
		k.plan(d, d.due)
	}
	return promised
}

func (k *Keeper) log(d *Driver, e Effect) {
	switch e := e.(type) {
	case Activate:
		k.Log.Info("lease: taken", "alias", d.alias, "token", e.Token)
	case Release:
		if d.state.Wish.Active {
			k.Log.Error("lease: it cannot be renewed; releasing the duty before it ends; mrkmctl arbiter shows which voters are missing", "alias", d.alias, "left", d.state.Left(k.now))
		}
	case Kill:
		if d.state.Young {
			k.Log.Warn("lease: the arbiter is too slow; trying again", "alias", d.alias)
			return
		}
		if d.state.Wish.Fence > 0 {
			k.Log.Error("lease: it has ended before the units were stopped; other hosts wait for the watchdog", "alias", d.alias)
			return
		}
		k.Log.Error("lease: it has ended before this host released everything; another one may be active already", "alias", d.alias,
			"hint", "on-inactivate has half a second; the virtual IP is removed in time in any case")
	}
}

// end ends a driver. It stays for a moment if the arbiter does not know that its lease is released: then the next node need not wait.
func (k *Keeper) end(d *Driver) {
	if k.drivers[d.alias] != d || d.isEnding() {
		return
	}
	d.close()
	if d.endedAt = new(k.now); d.state.owesRelease() {
		k.tick(d)
	} else {
		k.remove(d)
	}
}

func (k *Keeper) remove(d *Driver) {
	if d.state.owesRelease() {
		k.Log.Warn("lease: the arbiter does not know that it is released; the next node waits until it ends", "alias", d.alias)
	}
	delete(k.drivers, d.alias)
	delete(k.swaps, d)
}

// read starts a ReadAll, unless one is under way.
func (k *Keeper) read(ctx context.Context, calls *sync.WaitGroup) {
	if k.reading || len(k.reads) == 0 {
		return
	}
	aliases := slices.Collect(maps.Keys(k.reads))
	clear(k.reads)
	k.reading = true
	calls.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, MinLength)
		defer cancel()
		all := k.Arbiter.ReadAll(ctx, aliases)
		k.post(func() {
			k.reading = false
			for alias, seen := range all {
				if d := k.drivers[alias]; d != nil {
					k.step(d, seen)
				}
			}
		})
	})
}

// swap starts a SwapAll, unless one is under way.
func (k *Keeper) swap(ctx context.Context, calls *sync.WaitGroup) {
	if k.swapping {
		return
	}
	swaps, drivers := map[string]Swap{}, map[string]*Driver{}
	for d, s := range k.swaps {
		delete(k.swaps, d)
		if s.Old < d.state.Version { // it has waited for an earlier Swap, and the arbiter would refuse it
			k.step(d, Refused{})
			k.wake.Set()
		} else if k.drivers[d.alias] == d {
			swaps[d.alias], drivers[d.alias] = s, d
		}
	}
	if k.swapping = len(swaps) > 0; !k.swapping {
		return
	}
	calls.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, MinLength)
		defer cancel()
		k.Arbiter.SwapAll(ctx, swaps, func(results map[string]bool) {
			k.post(func() {
				for alias, stored := range results {
					if s := swaps[alias]; stored {
						k.step(drivers[alias], Swapped{s, s.Old + 1})
					} else {
						k.step(drivers[alias], Refused{})
					}
				}
			})
		})
		k.post(func() { k.swapping = false })
	})
}
