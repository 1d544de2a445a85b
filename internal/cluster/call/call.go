// Package call carries requests between daemons over messages that can get lost, such as the
// messages of package gossip.
//
// Each kind of request is one [Request], from [Declare]. The caller and the handler both use that
// value, so the compiler checks that they agree. [Peers] encodes requests and relays them.
//
// [Gather] is the one way to ask many hosts. It returns a [Reply] for each. A [Cache] keeps the
// replies of all hosts for the next caller, and decides how long they count.
//
// Below that, [Calls] carries bytes. A result is compressed and sent in parts that fit a packet each.
// The caller repeats its request until it has all parts, and says which ones it has. Results are kept
// for a while, so a repeated request does no work twice.
package call

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"murakumo/internal/lib/deflate"
)

// The first byte of a message.
const (
	kindRequest = 'q'
	kindResult  = 'r'
)

const (
	partSize = deflate.PacketSize
	maxParts = 255
	// repeatAfter is the time between two sendings of a request.
	repeatAfter = 250 * time.Millisecond
	// keptFor is how long a result is kept for its caller.
	keptFor = 10 * time.Second
	// sweepEvery is the least time between two searches for older results. One for each request would take
	// the square of their number.
	sweepEvery = time.Second
	// maxServed is how many requests are served at a time. Others are dropped, and repeated.
	maxServed = 16
	// headSize is the length of the kind and the number of a call.
	headSize = 9
)

// ErrNoResponse is the error of a request whose time is over.
var ErrNoResponse = errors.New("no response")

// Calls are the calls of a daemon, in both directions.
type Calls struct {
	send     func(to netip.Addr, b []byte)
	serve    func(ctx context.Context, from netip.Addr, request []byte) []byte
	requests chan request

	mu      sync.Mutex // guards waiting
	waiting map[uint64]*waiting
}

// request is a request of another daemon.
type request struct {
	call
	has  []byte // a bit for each part that the caller has
	body []byte
}

// call identifies a call for the node that serves it.
type call struct {
	from   netip.Addr
	number uint64
}

// waiting is a call of this daemon.
type waiting struct {
	to       netip.Addr
	has      []byte
	parts    [][]byte
	missing  int
	complete chan struct{}
}

// New returns the calls of a daemon. send sends a message to another one, which passes it to its
// Receive; it must not block. serve returns the result of a request.
func New(send func(to netip.Addr, b []byte), serve func(ctx context.Context, from netip.Addr, request []byte) []byte) *Calls {
	return &Calls{send: send, serve: serve, requests: make(chan request, maxServed), waiting: map[uint64]*waiting{}}
}

// Do sends a request and returns its result. It waits until ctx is done.
func (c *Calls) Do(ctx context.Context, to netip.Addr, body []byte) ([]byte, error) {
	again := time.NewTicker(repeatAfter)
	defer again.Stop()
	return c.do(ctx, to, body, again.C)
}

// do sends a request, and repeats it at each tick of again, which can be nil.
func (c *Calls) do(ctx context.Context, to netip.Addr, body []byte, again <-chan time.Time) ([]byte, error) {
	number, w := rand.Uint64(), &waiting{to: to, complete: make(chan struct{})}
	c.mu.Lock()
	c.waiting[number] = w
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.waiting, number)
	}()
	for {
		c.mu.Lock()
		b := binary.BigEndian.AppendUint64([]byte{kindRequest}, number)
		b = append(append(b, byte(len(w.has))), w.has...)
		c.mu.Unlock()
		c.send(to, append(b, body...))
		select {
		case <-w.complete:
			result, err := deflate.Expand(bytes.Join(w.parts, nil))
			if err != nil {
				return nil, fmt.Errorf("read the result of %v: %w", to, err)
			}
			return result, nil
		case <-again:
		case <-ctx.Done():
			return nil, ErrNoResponse
		}
	}
}

// Receive takes a message. It does not block. It returns false if the message is for another part
// of the daemon.
func (c *Calls) Receive(from netip.Addr, b []byte) bool {
	if len(b) == 0 || b[0] != kindRequest && b[0] != kindResult {
		return false
	}
	if len(b) <= headSize {
		return true // malformed
	}
	number, rest := binary.BigEndian.Uint64(b[1:]), bytes.Clone(b[headSize:])
	if b[0] == kindResult {
		c.receivePart(from, number, rest)
		return true
	}
	if size := 1 + int(rest[0]); size <= len(rest) {
		select {
		case c.requests <- request{call{from, number}, rest[1:size], rest[size:]}:
		default: // the caller repeats it
		}
	}
	return true
}

// receivePart takes a part: its place, the number of all parts, and the content.
func (c *Calls) receivePart(from netip.Addr, number uint64, b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.waiting[number]
	if w == nil || w.to != from || len(b) < 2 {
		return
	}
	place, total := int(b[0]), int(b[1])
	if w.parts == nil {
		w.parts, w.missing, w.has = make([][]byte, total), total, make([]byte, (total+7)/8)
	}
	if place >= len(w.parts) || total != len(w.parts) || w.parts[place] != nil {
		return
	}
	w.parts[place] = b[2:]
	w.has[place/8] |= 1 << (place % 8)
	if w.missing--; w.missing == 0 {
		close(w.complete)
	}
}

// result is what a request led to.
type result struct {
	parts [][]byte // nil: it is being served
	since time.Time
}

// Run serves the requests of others until ctx is done, and then returns nil.
func (c *Calls) Run(ctx context.Context) error {
	var serving errgroup.Group
	serving.SetLimit(maxServed)
	defer serving.Wait()
	var mu sync.Mutex // guards results
	results := map[call]*result{}
	var swept time.Time
	for {
		var r request
		select {
		case r = <-c.requests:
		case <-ctx.Done():
			return nil
		}
		mu.Lock()
		if time.Since(swept) >= sweepEvery {
			swept = time.Now()
			maps.DeleteFunc(results, func(_ call, old *result) bool { return old.parts != nil && swept.Sub(old.since) > keptFor })
		}
		known := results[r.call]
		if known == nil && serving.TryGo(func() error {
			parts := split(c.serve(ctx, r.from, r.body))
			c.sendParts(r, parts)
			mu.Lock()
			defer mu.Unlock()
			results[r.call] = &result{parts, time.Now()}
			return nil
		}) {
			results[r.call] = &result{}
		}
		mu.Unlock()
		if known != nil && known.parts != nil {
			c.sendParts(r, known.parts)
		}
	}
}

// split compresses a result and divides it.
func split(b []byte) [][]byte {
	parts := slices.Collect(slices.Chunk(deflate.Append(nil, b), partSize))
	return parts[:min(len(parts), maxParts)]
}

// sendParts sends the parts that the caller lacks.
func (c *Calls) sendParts(r request, parts [][]byte) {
	for i, part := range parts {
		if i/8 < len(r.has) && r.has[i/8]&(1<<(i%8)) != 0 {
			continue
		}
		b := binary.BigEndian.AppendUint64([]byte{kindResult}, r.number)
		c.send(r.from, append(append(b, byte(i), byte(len(parts))), part...))
	}
}
