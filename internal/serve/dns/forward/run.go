package forward

import (
	"context"
	"time"

	"github.com/miekg/dns"
)

// Run handles timeouts until ctx is done. Then it ends all queries and closes the sockets.
func (f *Forwarder) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	o := f.outboxes.Get().(*outbox)
	f.mu.Lock()
	f.running = true
	for _, u := range f.upstreams {
		f.probeLoop(u, u.home, f.now(), o)
	}
	f.mu.Unlock()
	f.flush(o)
	for {
		select {
		case <-ctx.Done():
			f.close()
			return
		case <-f.wake:
		case <-timer.C:
		}
		now := f.now()
		sweep := f.sockets.sweep(now)
		o := f.outboxes.Get().(*outbox)
		f.mu.Lock()
		recheck := f.recheckLoops(now, o)
		next := earliest(f.scan(now, o), earliest(sweep, recheck))
		f.wakeAt = next
		f.mu.Unlock()
		f.flush(o)
		if next != 0 {
			timer.Reset(time.Duration(next - f.now()))
		}
	}
}

// earliest returns the earlier of two times, of which 0 means never.
func earliest(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// Drain waits until no query waits for an upstream, at most for the timeout.
func (f *Forwarder) Drain(timeout time.Duration) {
	for end := time.Now().Add(timeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		f.mu.Lock()
		waiting := f.waiting
		f.mu.Unlock()
		if waiting == 0 {
			return
		}
	}
}

// scan advances the flights that are due and returns when the next one will be; 0: there are none.
func (f *Forwarder) scan(now int64, o *outbox) int64 {
	for fl := f.oldest; fl != nil; {
		newer := fl.newer // advance may end fl, but no other flight
		if fl.due <= now {
			f.advance(fl, now, o)
		}
		fl = newer
	}
	next := int64(0)
	for fl := f.oldest; fl != nil; fl = fl.newer {
		if next == 0 || fl.due < next {
			next = fl.due
		}
	}
	if next == 0 {
		return 0
	}
	return max(next, now+int64(minScanInterval))
}

// close ends all flights with SERVFAIL and closes the sockets.
func (f *Forwarder) close() {
	o := f.outboxes.Get().(*outbox)
	f.mu.Lock()
	f.closed = true
	for f.oldest != nil {
		fl := f.oldest
		d := delivery{response: new(response), reason: errNoUpstream}
		d.response.setError(&fl.key, dns.RcodeServerFailure)
		d.clients = f.endFlight(fl)
		o.deliveries = append(o.deliveries, d)
	}
	f.mu.Unlock()
	o.packets = o.packets[:0]
	f.flush(o)
	f.sockets.close()
	f.cancel()
}
