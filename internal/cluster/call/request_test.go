package call

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/catalog"
)

var (
	third = netip.MustParseAddr("10.0.0.3")
	dead  = netip.MustParseAddr("10.0.0.4")

	// The handlers of these two requests reply with the sender.
	readRequest  = Declare[Nothing, netip.Addr]("read", Relayable)
	orderRequest = Declare[Nothing, netip.Addr]("order", Direct)
	// laterRequest has no handler, as on a host of an earlier release.
	laterRequest = Declare[string, *string]("later", Relayable)
)

// chain is three hosts, of which client and third reach only server.
type chain struct {
	peers map[netip.Addr]*Peers

	mu       sync.Mutex // guards all below
	requests []string   // as they travel
	triedAt  time.Time  // when the dead host was asked last
}

// inChain runs a test in virtual time. Its context ends after two seconds.
func inChain(t *testing.T, test func(*testing.T, context.Context, *chain)) {
	synctest.Test(t, func(t *testing.T) {
		c := &chain{peers: map[netip.Addr]*Peers{}}
		hosts := []netip.Addr{client, server, third}
		for _, self := range hosts {
			table := tableOf(t, self)
			for _, other := range hosts {
				if other != self {
					table.Merge(tableOf(t, other).View().Own())
					table.SetStatus(other, catalog.Alive, time.Now())
				}
			}
			p := NewPeers(func(to netip.Addr, b []byte) { c.carry(self, to, b) }, table.View)
			sender := func(_ context.Context, from netip.Addr, _ Nothing) netip.Addr { return from }
			readRequest.Handle(p, sender)
			orderRequest.Handle(p, sender)
			c.peers[self] = p
		}
		life, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		for _, p := range c.peers {
			running.Go(func() { p.Run(life) })
		}
		ctx, cancel := context.WithTimeout(life, 2*time.Second)
		defer cancel()
		test(t, ctx, c)
	})
}

// tableOf returns the table of a host that has published a record.
func tableOf(t *testing.T, host netip.Addr) *catalog.Catalog {
	table := catalog.New(catalog.Options{Self: host})
	table.Update(func(own *catalog.Edit) {
		if err := own.Put(catalog.Record{Name: "host", Addr: host, Priority: catalog.Origin}); err != nil {
			t.Fatal(err)
		}
	})
	return table
}

func (c *chain) carry(from, to netip.Addr, b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case to == dead:
		c.triedAt = time.Now()
	case from == server || to == server:
		if b[0] == kindRequest {
			c.requests = append(c.requests, string(b[headSize+1:]))
		}
		c.peers[to].Receive(from, b)
	}
}

func TestHandlerKnowsSender(t *testing.T) {
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		for _, to := range []netip.Addr{server, client} {
			from, err := orderRequest.Ask(ctx, c.peers[client], to, Nothing{})
			if err != nil || from != client {
				t.Errorf("%v has the sender %v, %v", to, from, err)
			}
		}
	})
}

// A request reaches a host to which only a relay has a way, and its handler knows the first sender.
func TestRelay(t *testing.T) {
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		reply := readRequest.Reach(ctx, c.peers[client], third, Nothing{})
		if !reply.OK() || reply.Via != server || reply.Value != client {
			t.Errorf("%+v", reply)
		}
		want := []string{
			`{"relay":{"to":"10.0.0.3","question":{"read":true},"seconds":1}}`,
			`{"from":"10.0.0.1","read":true}`,
		}
		if !slices.Equal(c.requests, want) {
			t.Errorf("sent %q, want %q", c.requests, want)
		}
		if heard := c.peers[third].Heard(time.Time{}); !slices.Equal(heard, []netip.Addr{server}) {
			t.Errorf("the third host has heard %v", heard)
		}
	})
}

// An order is not relayed, because the relay could repeat it.
func TestOrderIsNotRelayed(t *testing.T) {
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		from, err := orderRequest.AskVia(ctx, c.peers[client], server, third, Nothing{})
		if err == nil || len(c.peers[third].Heard(time.Time{})) > 0 {
			t.Errorf("an order from %v was relayed: %v", from, err)
		}
	})
}

func TestSenderOfMessage(t *testing.T) {
	for _, c := range []struct{ what, request, want string }{
		{"a request that comes straight names none", `{"read":true}`, `"10.0.0.1"`},
		{"a relay names it", `{"from":"10.0.0.9","read":true}`, `"10.0.0.9"`},
		{"a malformed one is skipped", `{"from":"nobody","read":true}`, `"10.0.0.1"`},
		{"an order cannot name one", `{"from":"10.0.0.9","order":true}`, `"10.0.0.1"`},
		{"a relay names the host that it heard", `{"relay":{"to":"10.0.0.3","question":{"from":"10.0.0.9","read":true}}}`, `"10.0.0.1"`},
	} {
		inChain(t, func(t *testing.T, ctx context.Context, hosts *chain) {
			got, err := hosts.peers[client].Do(ctx, server, []byte(c.request))
			if err != nil || string(got) != c.want {
				t.Errorf("%s: the sender is %s, want %s; %v", c.what, got, c.want, err)
			}
		})
	}
}

func TestRelayEndsWithItsCaller(t *testing.T) {
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		end, _ := ctx.Deadline()
		_, _ = readRequest.AskVia(ctx, c.peers[client], server, dead, Nothing{})
		time.Sleep(relayTimeout)
		synctest.Wait()
		if c.triedAt.IsZero() || c.triedAt.After(end) {
			t.Errorf("the dead host was asked until %v, and the caller waited until %v", c.triedAt, end)
		}
	})
}

func TestUnknownRequestHasZeroReply(t *testing.T) {
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		reply, err := laterRequest.Ask(ctx, c.peers[client], server, "db")
		if reply != nil || err != nil {
			t.Errorf("%v, %v", reply, err)
		}
	})
}

func TestAskAll(t *testing.T) {
	inChain(t, func(t *testing.T, ctx context.Context, c *chain) {
		got := readRequest.AskAll(ctx, c.peers[client], []netip.Addr{client, server, dead}, Nothing{})
		if want := (map[netip.Addr]netip.Addr{client: client, server: client}); !maps.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	})
}

func TestNameIsDeclaredOnce(t *testing.T) {
	for _, name := range []string{"read", senderField} {
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s was declared", name)
				}
			}()
			Declare[string, string](name, Direct)
		}()
	}
}

func TestOutdatedRequestIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent, began := 0, time.Now()
		p := NewPeers(func(netip.Addr, []byte) { sent++ }, nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := Request[Nothing, Nothing]{}.AskUntil(ctx, p, netip.MustParseAddr("192.0.2.1"), Nothing{}, began.Add(5*repeatAfter/2))
		if err == nil || sent != 3 || time.Since(began) != time.Minute {
			t.Errorf("sent it %d times, and got %v after %v", sent, err, time.Since(began))
		}
	})
}
