package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

// shop is an application with several tables, at the virtual IP. It mostly places orders. Now and then, and just before each
// fault, it has a larger job. A nil one does nothing.
type shop struct {
	stop    func()
	stirred chan struct{}

	mu        sync.Mutex // guards what follows, and is held during a job
	ledger    ledger
	confirmed map[string]int // changes, by the name of their job
}

// The tables that all products have.
const (
	customers = "customers" // its rows are updated
	orders    = "orders"    // its rows come and go
	events    = "events"    // has the rows of large transactions
)

// A large transaction writes so many rows of that size: a megabyte.
const largeRows, rowBytes = 1000, 1000

// appSession is a connection of the application.
type appSession interface {
	// prepare creates the tables, unless they are there.
	prepare(ctx context.Context) error
	// commit makes changes in one transaction.
	commit(ctx context.Context, changes ...change) error
	// ownJobs returns the larger jobs that only this product has.
	ownJobs() []job
	read(ctx context.Context) (tables, error)
	close()
}

// job changes tables, and notes that in a ledger.
type job struct {
	name string
	do   func(ctx context.Context, l *ledger) error
}

// openSession connects from a namespace to the server at an address.
func openSession(ctx context.Context, server dataServer, ns, addr string) (appSession, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the address may be on no host
	defer cancel()
	c, err := server.connect(ctx, ns, addr)
	if err != nil {
		return nil, err
	}
	if r, isRedis := c.(redisWriter); isRedis {
		return redisSession{r.dataClient.(*redisClient)}, nil
	}
	return sqlSession{c.(sqlClient)}, nil
}

// jobsOf returns all jobs. The first one is the small one.
func jobsOf(s appSession) []job {
	placeOrder := func(ctx context.Context, l *ledger) error {
		n := l.next()
		changes := []change{{entry: entry{orders, n}, rows: 1, amount: n}, {entry: entry{customers, n}, rows: 1, amount: n}}
		if known := l.changeable(customers); len(known) > 0 {
			changes[1].entry, changes[1].updates = known[0], true
		}
		if old := l.changeable(orders); len(old) > 0 && n%2 == 0 {
			changes = append(changes, change{entry: old[0]})
		}
		return l.note(s.commit(ctx, changes...), changes...)
	}
	replaceEvents := func(ctx context.Context, l *ledger) error {
		n := l.next()
		changes := []change{{entry: entry{events, n}, rows: largeRows, amount: n}}
		if old := l.changeable(events); len(old) > 0 {
			changes = append(changes, change{entry: old[0]})
		}
		return l.note(s.commit(ctx, changes...), changes...)
	}
	return append([]job{{"orders", placeOrder}, {"large transactions", replaceEvents}}, s.ownJobs()...)
}

// startApplication returns when each statement was confirmed, and all hosts have the tables. Later, errors are expected.
func (d *databases) startApplication(t *testing.T, seed uint64) *shop {
	t.Helper()
	a := &shop{stirred: make(chan struct{}, 1), ledger: ledger{entries: map[entry]history{}}, confirmed: map[string]int{}}
	ns := d.plug(t, "app", "10.0.0.51")
	open := func(ctx context.Context) (appSession, error) { return openSession(ctx, d.servers[0], ns, vip) }
	d.operator.remember(d)
	for range 3 { // a table is created, altered and dropped
		until(t, "the application runs each job", settle, func() string {
			err := a.runAll(t.Context(), open)
			return either(err != nil, fmt.Sprint(err))
		})
		d.countLost(a.checkPrimary(t, d))
	}
	d.compareHosts(t)

	ctx, cancel := context.WithCancel(t.Context())
	var working sync.WaitGroup
	working.Go(func() { a.work(ctx, open, rand.New(rand.NewPCG(seed, 1<<32))) })
	a.stop = func() { cancel(); working.Wait() }
	t.Cleanup(a.stop)
	return a
}

// runAll creates the tables, and runs each job.
func (a *shop) runAll(ctx context.Context, open func(context.Context) (appSession, error)) error {
	ctx, cancel := context.WithTimeout(ctx, settle)
	defer cancel()
	s, err := open(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.prepare(ctx); err != nil {
		return err
	}
	for _, j := range jobsOf(s) {
		if err := a.run(ctx, j); err != nil {
			return fmt.Errorf("%s: %w", j.name, err)
		}
	}
	return nil
}

// work runs jobs until ctx ends. After an error it connects again.
func (a *shop) work(ctx context.Context, open func(context.Context) (appSession, error), random *rand.Rand) {
	const pause, largeOneIn = 300 * time.Millisecond, 20
	var s appSession
	for ctx.Err() == nil {
		isLarge := random.IntN(largeOneIn) == 0
		select {
		case <-a.stirred:
			isLarge = true
		case <-time.After(pause):
		}
		if s == nil {
			if s, _ = open(ctx); s == nil { // there is no primary
				continue
			}
		}
		jobs := jobsOf(s)
		j := jobs[0]
		if isLarge {
			j = jobs[1+random.IntN(len(jobs)-1)]
		}
		if a.run(ctx, j) != nil {
			s.close()
			s = nil
		}
	}
	if s != nil {
		s.close()
	}
}

func (a *shop) run(ctx context.Context, j job) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	before := a.ledger.confirmed
	err := j.do(ctx, &a.ledger)
	a.confirmed[j.name] += a.ledger.confirmed - before
	return err
}

// stir makes the next job a larger one, and begins it now.
func (a *shop) stir() {
	if a == nil {
		return
	}
	select {
	case a.stirred <- struct{}{}:
	default:
	}
}
