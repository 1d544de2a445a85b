package call

import (
	"context"
	"net/netip"
	"sync"
	"time"
)

const (
	// Timeout is how long a host waits for the reports of other hosts.
	Timeout = 2 * time.Second
	// AtOnce is how many requests [Gather] has open at a time: their replies take the same way as heartbeats.
	AtOnce = 32
	// maxAsked is how many hosts it asks at most. If each host is scraped, each gets that many requests.
	maxAsked = 256
)

// Reply is how a request to one host has ended.
type Reply[Value any] struct {
	Host netip.Addr
	// Missing is why the host has sent no Value; zero: it has sent one.
	Missing Missing
	Value   Value
	// Asked is when the request began; zero: the host was not asked.
	Asked time.Time
	// Via is the relay that brought the reply, and invalid if none was needed.
	Via netip.Addr
	// ClockAhead is how far the clock of the host is ahead of ours. Subtract it from the times in Value.
	// It is 0 if the clock may be right, and for a request without [Request.WithClock].
	ClockAhead time.Duration
}

// Missing is why a [Reply] has no value.
type Missing uint8

// The reasons.
const (
	NoResponse Missing = iota + 1 // no valid reply has come in time
	NotAsked                      // the turn of the host has not come
	Unknown                       // the release of the host lacks the request; see [Request.WithClock]
)

// OK reports whether the host has sent a value.
func (r Reply[Value]) OK() bool { return r.Missing == 0 }

// WithClock returns the request for a Value that shows the clock of its host. Each [Reply] then has
// ClockAhead. A Value for which clock returns the zero time counts as [Unknown].
func (r Request[Args, Value]) WithClock(clock func(Value) time.Time) Request[Args, Value] {
	r.clock = clock
	return r
}

// Straight returns the request for a caller that wants no relay.
func (r Request[Args, Value]) Straight() Request[Args, Value] {
	r.route = Direct
	return r
}

// Reach sends the request to a host, and waits for the reply until ctx is done. If a Relayable request
// has no reply after half of that time, other hosts relay it: a firewall may block the straight way.
func (r Request[Args, Value]) Reach(ctx context.Context, p *Peers, to netip.Addr, args Args) Reply[Value] {
	reply := Reply[Value]{Host: to, Asked: time.Now()}
	var err error
	reply.Value, reply.Via, err = r.askOrRelay(ctx, p, to, args)
	switch {
	case err != nil:
		reply.Missing = NoResponse
	case r.clock == nil:
	case r.clock(reply.Value).IsZero():
		reply.Missing = Unknown
	default:
		reply.ClockAhead = clockAhead(r.clock(reply.Value), reply.Asked, time.Now())
	}
	return reply
}

// askOrRelay returns the reply of a host, and the relay that brought it.
func (r Request[Args, Value]) askOrRelay(ctx context.Context, p *Peers, to netip.Addr, args Args) (value Value, via netip.Addr, err error) {
	if r.route == Direct {
		value, err = r.Ask(ctx, p, to, args)
		return value, via, err
	}
	straight, cancel := firstHalf(ctx)
	defer cancel()
	value, err = r.Ask(straight, p, to, args)
	if err == nil {
		return value, via, nil
	}
	relayed, ok := p.exchangeViaAny(ctx, to, r.message(args).encode())
	if !ok {
		return value, via, err
	}
	value, err = r.decode(relayed.reply, nil)
	return value, relayed.via, err
}

// clockAhead returns how far a clock is ahead that showed a time between asked and received. It
// returns 0 if the clock may be right.
func clockAhead(shown, asked, received time.Time) time.Duration {
	half := received.Sub(asked) / 2
	if offset := shown.Sub(asked.Add(half)); offset.Abs() > half {
		return offset
	}
	return 0
}

// AskAll is [Gather] with the same arguments for all hosts. It returns the values that have come, by host.
// A Direct request can be an order, which no host may miss, so all hosts get it at once.
func (r Request[Args, Value]) AskAll(ctx context.Context, p *Peers, hosts []netip.Addr, args Args) map[netip.Addr]Value {
	atOnce := AtOnce
	if r.route == Direct {
		atOnce = len(hosts)
	}
	ask := func(host netip.Addr) Reply[Value] { return r.Reach(ctx, p, host, args) }
	values := map[netip.Addr]Value{}
	for _, reply := range askInTurns(ctx, hosts, atOnce, ask) {
		if reply.OK() {
			values[reply.Host] = reply.Value
		}
	}
	return values
}

// Gather calls ask for each host, for [AtOnce] hosts at a time. It returns the replies in the order of
// the hosts, when all calls have returned. ask has to return when ctx is done.
//
// No request begins after half of the time that ctx has left, so a host that does not reply has had
// time for it. The remaining hosts are [NotAsked].
func Gather[Value any](ctx context.Context, hosts []netip.Addr, ask func(netip.Addr) Reply[Value]) []Reply[Value] {
	return askInTurns(ctx, hosts, AtOnce, ask)
}

// askInTurns is [Gather] for any number of hosts at a time.
func askInTurns[Value any](ctx context.Context, hosts []netip.Addr, atOnce int, ask func(netip.Addr) Reply[Value]) []Reply[Value] {
	replies := make([]Reply[Value], len(hosts))
	for i, host := range hosts {
		replies[i] = Reply[Value]{Host: host, Missing: NotAsked}
	}
	early, cancel := firstHalf(ctx)
	defer cancel()
	ended := make(chan struct{}, atOnce)
	var asking sync.WaitGroup
	for i, host := range hosts {
		if i >= atOnce {
			select {
			case <-ended:
			case <-early.Done():
			}
			if i == maxAsked || early.Err() != nil {
				break
			}
		}
		asking.Go(func() {
			replies[i] = ask(host)
			ended <- struct{}{}
		})
	}
	asking.Wait()
	return replies
}
