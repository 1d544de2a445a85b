package dborders

import (
	"context"
	"sync"

	"murakumo/internal/report/control"
)

// This file carries out an order that must not stop halfway. It belongs to the daemon, and the command only
// watches: neither a lost terminal nor Ctrl-C ends it.

// detachedOrders has the orders that are under way, one for each alias at most.
type detachedOrders struct {
	mu      sync.Mutex
	daemon  context.Context // nil unless CarryOutOrders runs
	byAlias map[string]*detachedOrder
	running sync.WaitGroup
}

// detachedOrder is one such order.
type detachedOrder struct {
	progress chan control.Step // closed when the result is there
	steps    []control.Step
	err      error
}

// progressBacklog is more steps than an order tells. Further ones would be dropped.
const progressBacklog = 32

// CarryOutOrders owns the orders that outlive their commands. They end when ctx is done.
func (c *Replacements) CarryOutOrders(ctx context.Context) error {
	d := &c.detached
	d.mu.Lock()
	d.daemon, d.byAlias = ctx, map[string]*detachedOrder{}
	d.mu.Unlock()
	<-ctx.Done()
	d.mu.Lock()
	d.daemon = nil
	d.mu.Unlock()
	d.running.Wait()
	return nil
}

// find returns the order that is under way for an alias, or nil.
func (d *detachedOrders) find(alias string) *detachedOrder {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.byAlias[alias]
}

// start begins an order, or returns the one that is under way. carryOut gets the values of the command's
// context, such as its user.
func (d *detachedOrders) start(command context.Context, alias string, carryOut func(context.Context) ([]control.Step, error)) (*detachedOrder, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.daemon == nil {
		return nil, control.Errorf(control.Unavailable, "nothing was changed: the daemon starts or stops")
	}
	if o := d.byAlias[alias]; o != nil {
		return o, nil
	}
	o := &detachedOrder{progress: make(chan control.Step, progressBacklog)}
	d.byAlias[alias] = o
	ctx, cancel := context.WithCancel(control.WithProgress(context.WithoutCancel(command), o.tell))
	release := context.AfterFunc(d.daemon, cancel)
	d.running.Go(func() {
		defer close(o.progress)
		defer release()
		defer cancel()
		o.steps, o.err = carryOut(ctx)
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.byAlias, alias)
	})
	return o, nil
}

// tell never waits: no command may be watching.
func (o *detachedOrder) tell(s control.Step) {
	select {
	case o.progress <- s:
	default:
	}
}

// watch passes the progress of the order on to a command, and returns its result.
func (o *detachedOrder) watch(command context.Context) ([]control.Step, error) {
	for {
		select {
		case s, isUnderWay := <-o.progress:
			if !isUnderWay {
				return o.steps, o.err
			}
			control.Tell(command, s)
		case <-command.Done():
			return nil, control.Errorf(control.Unavailable, "this command no longer watches. The order goes on, unless the daemon stops: see mrkmctl status")
		}
	}
}
