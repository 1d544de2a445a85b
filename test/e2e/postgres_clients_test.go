package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// writers are clients that write numbers all the time. No number is used twice.
type writers struct {
	stop  func()
	shun  atomic.Value // an address to which they do not write
	calm  atomic.Bool  // they write only a few rows in a second
	atVIP requestLog

	mu        sync.Mutex // guards what follows
	last      int        // number
	confirmed []row
}

// calmPause is the time between two rows of a calm writer. Only rows near a fault are in danger, and others cost CPU time.
const calmPause = 200 * time.Millisecond

// row is a number whose commit was confirmed.
type row struct {
	n  int
	to string // the address that the client used
	at time.Time
}

// dataClient is the connection of a client. It can write rows.
type dataClient interface {
	insert(ctx context.Context, n int) error
	close()
}

// errReadOnly is returned by a server that accepts no writes. Its connection can be used again, which saves half of the CPU time of a test.
var errReadOnly = errors.New("read-only")

// errUnconfirmed means that a Redis has accepted a write, and no replica has it. The client was served.
var errUnconfirmed = errors.New("WAIT has counted no replica")

// writeRows starts a client of the virtual IP, and one on each host that uses the address of that host. The latter writes
// while the host is cut off. Each further site has a client of its own virtual IP.
func (l *lab) writeRows(t *testing.T, server dataServer, hosts []*host) *writers {
	ctx, cancel := context.WithCancel(t.Context())
	w := &writers{}
	var writing sync.WaitGroup
	ns := l.plug(t, "client", "10.0.0.50")
	writing.Go(func() { w.write(ctx, server, ns, vip, 5*time.Millisecond) })
	for _, s := range l.sites[min(1, len(l.sites)):] {
		ns := l.plug(t, "client-"+s.name, s.Addr(50))
		writing.Go(func() { w.write(ctx, server, ns, s.Addr(100), 5*time.Millisecond) })
	}
	for _, h := range hosts {
		writing.Go(func() { w.write(ctx, server, h.ns, h.addr, 50*time.Millisecond) })
	}
	w.stop = func() { cancel(); writing.Wait() }
	t.Cleanup(w.stop)
	return w
}

func (w *writers) write(ctx context.Context, server dataServer, ns, addr string, pause time.Duration) {
	var c dataClient
	for ctx.Err() == nil {
		if w.calm.Load() {
			time.Sleep(calmPause - pause)
		}
		if time.Sleep(pause); w.shun.Load() == addr {
			continue
		}
		n := w.next()
		began := time.Now()
		trying, cancel := context.WithTimeout(ctx, time.Second)
		var err error
		if c == nil {
			soon, cancel := context.WithTimeout(ctx, 300*time.Millisecond) // the address may be on no host
			c, err = server.connect(soon, ns, addr)
			cancel()
		}
		if err == nil {
			err = c.insert(trying, n)
		}
		cancel()
		if addr == vip {
			w.atVIP.add(began, err == nil || errors.Is(err, errUnconfirmed))
		}
		if err != nil && c != nil && !errors.Is(err, errReadOnly) {
			c.close()
			c = nil
		}
		if err == nil {
			w.mu.Lock()
			w.confirmed = append(w.confirmed, row{n, addr, time.Now()})
			w.mu.Unlock()
		}
	}
	if c != nil {
		c.close()
	}
}

// next returns a number that no row has.
func (w *writers) next() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last++
	return w.last
}

// rows returns all rows that were confirmed.
func (w *writers) rows() []row {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.confirmed)
}

// since returns the rows that were confirmed after a time.
func (w *writers) since(from time.Time) []row {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := len(w.confirmed)
	for first > 0 && w.confirmed[first-1].at.After(from) {
		first--
	}
	return slices.Clone(w.confirmed[first:])
}

// pause returns the longest time without a confirmed row at a virtual IP since from, and whether that lasts.
func (w *writers) pause(from time.Time) (longest time.Duration, lasts bool) {
	last := from
	for _, r := range w.since(from) {
		if isVIP(r.to) {
			longest, last = max(longest, r.at.Sub(last)), r.at
		}
	}
	now := time.Since(last)
	return max(longest, now).Round(10 * time.Millisecond), now > 500*time.Millisecond
}

// missing returns the rows that were confirmed after a time, and that a server lacks.
func (w *writers) missing(t *testing.T, s dataServer, from time.Time) []row {
	t.Helper()
	all := w.since(from)
	if len(all) == 0 {
		return nil
	}
	var numbers []string
	for _, r := range all {
		numbers = append(numbers, fmt.Sprint(r.n))
	}
	text := ""
	until(t, "the server counts the rows", 30*time.Second, func() string {
		text = s.query(t, s.missing(strings.Join(numbers, ",")))
		return strings.Trim(text, "0123456789,") // anything else is an error
	})
	if text == "" {
		return nil
	}
	lost := map[string]bool{}
	for n := range strings.SplitSeq(text, ",") {
		lost[n] = true
	}
	return slices.DeleteFunc(all, func(r row) bool { return !lost[fmt.Sprint(r.n)] })
}

// forget takes rows out of those that were confirmed.
func (w *writers) forget(rows []row) {
	gone := map[int]bool{}
	for _, r := range rows {
		gone[r.n] = true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.confirmed = slices.DeleteFunc(w.confirmed, func(r row) bool { return gone[r.n] })
}
