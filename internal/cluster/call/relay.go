package call

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"time"

	"murakumo/internal/core/catalog"
)

const (
	// maxRelays is how many hosts relay a request to a host that does not reply.
	maxRelays = 3
	// relayTimeout is how long a relay waits for the reply at most.
	relayTimeout = 10 * time.Second
)

// relayRequest makes a host pass a request on. The reply is the reply to that request. It is null if
// the request is not Relayable, or if its host does not reply.
var relayRequest = Declare[relayArgs, json.RawMessage]("relay", Direct)

type relayArgs struct {
	To      netip.Addr      `json:"to"`
	Request json.RawMessage `json:"question"`
	// Seconds is how long the caller still waits; 0: it has no deadline.
	Seconds float64 `json:"seconds,omitempty"`
}

// relay is the handler of relayRequest.
func (p *Peers) relay(ctx context.Context, from netip.Addr, args relayArgs) json.RawMessage {
	m, known := p.parse(args.Request)
	if !known || p.handlers[m.name].route != Relayable {
		return null
	}
	wait := relayTimeout
	if args.Seconds != 0 { // a relay that nobody waits for would keep other requests from being served
		wait = time.Duration(min(args.Seconds, relayTimeout.Seconds()) * float64(time.Second))
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	m.sender = from
	reply, err := p.exchange(ctx, args.To, m.encode())
	if err != nil || !json.Valid(reply) {
		return null
	}
	return reply
}

// exchangeVia sends an encoded request through a relay, and returns the encoded reply.
func (p *Peers) exchangeVia(ctx context.Context, via, to netip.Addr, request []byte) (json.RawMessage, error) {
	args := relayArgs{To: to, Request: request}
	if end, ok := ctx.Deadline(); ok {
		args.Seconds = time.Until(end).Seconds()
	}
	reply, err := relayRequest.Ask(ctx, p, via, args)
	if err != nil {
		return nil, err
	}
	if bytes.Equal(reply, null) {
		return nil, fmt.Errorf("%v does not respond to %v", to, via)
	}
	return reply, nil
}

// relayedReply is an encoded reply with the relay that brought it.
type relayedReply struct {
	via   netip.Addr
	reply json.RawMessage // nil: the relay has failed
}

// exchangeViaAny sends an encoded request through several relays at once, and returns the first
// reply. ok is false if none comes.
func (p *Peers) exchangeViaAny(ctx context.Context, to netip.Addr, request []byte) (first relayedReply, ok bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	relays := p.relays(to)
	replies := make(chan relayedReply, len(relays))
	for _, via := range relays {
		go func() {
			reply, _ := p.exchangeVia(ctx, via, to, request) // the caller has the error of the straight way
			replies <- relayedReply{via: via, reply: reply}
		}()
	}
	for range relays {
		if r := <-replies; r.reply != nil {
			return r, true
		}
	}
	return relayedReply{}, false
}

// relays returns hosts that may reach a host, and none if that host is dead.
func (p *Peers) relays(to netip.Addr) (relays []netip.Addr) {
	v := p.view()
	if m, _ := v.Member(to); m.Status != catalog.Alive {
		return nil
	}
	for m := range v.Members() {
		isThird := m.Owner != v.Self() && m.Owner != to
		if m.Status == catalog.Alive && isThird && len(relays) < maxRelays {
			relays = append(relays, m.Owner)
		}
	}
	return relays
}

// firstHalf returns a context that ends after half of the time that ctx has left.
func firstHalf(ctx context.Context) (context.Context, context.CancelFunc) {
	end, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(end)/2)
}
