package proxy

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/netio"
)

// loop is an event loop. Its goroutine owns the connections and all fields below;
// other goroutines use post.
type loop struct {
	poller *netio.Poller

	mu    sync.Mutex // guards calls
	calls []func()

	now       int64 // nanoseconds on the monotonic clock, once a turn
	buf       []byte
	conns     []*conn // by slot; nil where free
	free      []uint32
	gens      []uint32 // by slot; events of an earlier connection have another number
	ready     []*conn  // with more to do than one turn allows
	ended     []*conn  // in this turn, which may still use them
	spare     []*conn  // zeroed, for new connections
	acceptors map[netio.Socket]*acceptor
	owned     []*acceptor  // all acceptors, also removed ones that still have connections
	pipes     []netio.Pipe // empty and unused
	piped     int          // pipes in use
}

// acceptor is a listening socket in one loop.
type acceptor struct {
	*listener
	socket  netio.Socket
	conns   int // of this loop
	paused  bool
	scarce  bool  // descriptors have run out, and clients have waited ever since
	retry   int64 // when to accept again after descriptors ran out; 0: not paused for that
	heading queue // connections that wait for their PROXY header
	opening queue // connections that wait for a backend
	overdue queue // those that have done so for overdueAfter
	idling  queue // connections without data, if there is an idle-timeout
	held    queue // connections that no backend accepted, if they may wait
	again   int64 // when to look for a backend for them; 0: there are none
}

// The two low bits of a token are the kind of socket; the rest of the lower half is
// the slot or the descriptor, the upper half the generation.
const (
	tokenClient = iota
	tokenBackend
	tokenAcceptor
	tokenWakeup
)

const (
	// bufferSize is the size of one read. A larger one gains little and displaces
	// other data from the processor's cache.
	bufferSize = 32 << 10
	// Bounds of one turn: events, accepted connections, and reads of one connection.
	maxEvents  = 256
	maxAccepts = 32
	maxReads   = 16
	// maxIdlePipes bounds the pipes that are kept for later: each is two descriptors.
	maxIdlePipes = 64
	// maxSpare bounds the connections that are kept for later, so that short connections
	// cause no garbage: some 56 KiB per loop.
	maxSpare = 256
	// maxPipes bounds the pipes in use. Beyond it data is copied.
	maxPipes = 1024
)

func newLoop() (*loop, error) {
	p, err := netio.NewPoller(tokenWakeup)
	if err != nil {
		return nil, err
	}
	return &loop{poller: p, buf: make([]byte, bufferSize), acceptors: map[netio.Socket]*acceptor{}}, nil
}

// post calls fn on the loop between two turns, unless the loop ends before. It does not wait.
func (l *loop) post(fn func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls = append(l.calls, fn); len(l.calls) == 1 {
		l.poller.Wake()
	}
}

// call is post, and waits until fn has run or the loop has ended.
func (l *loop) call(done <-chan struct{}, fn func()) {
	ran := make(chan struct{})
	l.post(func() { fn(); close(ran) })
	select {
	case <-ran:
	case <-done:
	}
}

// run runs the loop until ctx is done and closes everything that it owns.
func (l *loop) run(ctx context.Context) {
	defer l.close()
	stopped := false
	stop := context.AfterFunc(ctx, func() { l.post(func() { stopped = true }) })
	defer stop()

	var events [maxEvents]netio.Event
	l.now = monotonic()
	for !stopped {
		n, e := l.wait(events[:])
		if e != 0 && e != unix.EINTR {
			// Only a closed descriptor can cause this: a bug.
			panic(fmt.Sprintf("epoll_wait: %v", e))
		}
		l.now = monotonic()
		for i := range n {
			l.event(&events[i])
		}
		again := l.ready
		l.ready = nil
		for _, c := range again {
			c.queued = false
			if c.state == relaying {
				l.relay(c)
			}
		}
		l.expire()
		l.recycle()
	}
}

// recycle keeps the connections that ended in this turn for new ones, except those
// that the next turn still uses.
func (l *loop) recycle() {
	for _, c := range l.ended {
		if len(l.spare) < maxSpare && !c.queued {
			*c = conn{}
			l.spare = append(l.spare, c)
		}
	}
	clear(l.ended)
	l.ended = l.ended[:0]
}

func (l *loop) wait(events []netio.Event) (int, syscall.Errno) {
	timeout := time.Duration(-1)
	if len(l.ready) > 0 {
		timeout = 0
	} else if next := l.nextDeadline(); next != 0 {
		timeout = max(0, time.Duration(next-l.now))
	}
	return l.poller.Wait(events, timeout)
}

func (l *loop) event(ev *netio.Event) {
	t := ev.Token()
	low := uint32(t)
	switch low & 3 {
	case tokenWakeup:
		l.runCalls()
	case tokenAcceptor:
		if a := l.acceptors[netio.Socket(low>>2)]; a != nil {
			l.accept(a)
		}
	default:
		slot := low >> 2
		if int(slot) >= len(l.conns) || l.conns[slot] == nil || l.gens[slot] != uint32(t>>32) {
			return // the connection ended earlier in this turn
		}
		l.handle(l.conns[slot], low&3 == tokenBackend, ev.Is())
	}
}

func (l *loop) runCalls() {
	l.poller.Woken()
	l.mu.Lock()
	calls := l.calls
	l.calls = nil
	l.mu.Unlock()
	for _, fn := range calls {
		fn()
	}
}

// listen starts to accept on a listening socket, which the caller owns.
func (l *loop) listen(f *listener, socket netio.Socket) error {
	a := &acceptor{listener: f, socket: socket}
	if e := l.watchAcceptor(a); e != 0 {
		return os.NewSyscallError("epoll_ctl", e)
	}
	l.acceptors[socket] = a
	l.owned = append(l.owned, a)
	return nil
}

func (l *loop) watchAcceptor(a *acceptor) syscall.Errno {
	// A new connection wakes one loop, not all of them.
	return l.poller.Add(a.socket, netio.Readable|netio.OneOf, uint64(a.socket)<<2|tokenAcceptor)
}

// unlisten stops accepting. Open connections continue.
func (l *loop) unlisten(socket netio.Socket) {
	if a := l.acceptors[socket]; a != nil {
		if !a.paused {
			l.poller.Remove(socket)
		}
		delete(l.acceptors, socket)
		a.retry = 0
		a.conns++
		l.release(a)
	}
}

// release counts a connection that has ended. A removed acceptor is dropped with its
// last connection.
func (l *loop) release(a *acceptor) {
	if a.conns--; a.conns == 0 && l.acceptors[a.socket] != a {
		l.owned = slices.DeleteFunc(l.owned, func(o *acceptor) bool { return o == a })
	}
}

func (l *loop) pause(a *acceptor) {
	if !a.paused {
		l.poller.Remove(a.socket)
		a.paused = true
	}
}

func (l *loop) resume(a *acceptor) {
	if l.acceptors[a.socket] != a || !a.paused {
		return
	}
	if e := l.watchAcceptor(a); e != 0 {
		l.pauseAccept(a, os.NewSyscallError("epoll_ctl", e)) // retried later: maybe no connection is left whose end would resume it
		return
	}
	a.paused, a.retry = false, 0
}

// accept accepts the waiting connections.
func (l *loop) accept(a *acceptor) {
	for range maxAccepts {
		if a.scarce && !netio.HasRoom(descriptorsPerClient) {
			l.pauseAccept(a, errReserve)
			return
		}
		cfg := a.cfg.Load()
		// The loops share the counter, so together they stay within the bound.
		if a.open.Add(1) > int64(cfg.MaxConns) {
			a.open.Add(-1)
			a.listener.full.Store(true)
			l.pause(a)
			if a.open.Load() < int64(cfg.MaxConns) {
				l.resume(a) // one ended just now and may have missed the mark
			}
			return
		}
		client, from, e := a.socket.Accept()
		if e != 0 {
			a.ended()
			switch e {
			case unix.EAGAIN, unix.EBADF:
				a.scarce = false
				return
			case unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM:
				l.pauseAccept(a, os.NewSyscallError("accept4", e))
				return
			}
			continue // the client has gone (ECONNABORTED and the like)
		}
		if netio.IsReserved(int(client)) {
			client.Reset()
			a.ended()
			l.pauseAccept(a, errReserve)
			return
		}
		a.total.Add(1)
		l.open(a, client, from, cfg)
		if a.paused {
			return // no descriptor was left for the backend
		}
	}
}

// pauseAccept leaves new clients in the backlog for a while, because descriptors or
// memory have run out.
func (l *loop) pauseAccept(a *acceptor, err error) {
	a.noDescriptors(err)
	a.scarce = true
	if l.acceptors[a.socket] == a {
		l.pause(a)
		a.retry = l.now + int64(acceptPause)
	}
}

func (l *loop) close() {
	for _, c := range l.conns {
		if c != nil {
			l.reset(c)
		}
	}
	for _, p := range l.pipes {
		p.Close()
	}
	l.poller.Close()
}

var epoch = time.Now()

// instant returns the time of a value of monotonic.
func instant(ns int64) time.Time { return epoch.Add(time.Duration(ns - 1)) }

// monotonic returns nanoseconds on the monotonic clock, never 0.
func monotonic() int64 { return int64(time.Since(epoch)) + 1 }
