package call

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"testing"

	"murakumo/internal/core/catalog"
	"murakumo/internal/lib/proof"
)

var guardedRequest = DeclareGuarded[string, string]("guarded", Alias)

// guardedHost serves guardedRequest, and counts how often.
type guardedHost struct {
	*Peers
	addr   netip.Addr
	served int
}

func newGuardedHost(addr string, keys proof.Keyring) *guardedHost {
	h := &guardedHost{addr: netip.MustParseAddr(addr)}
	h.Peers = NewPeers(nil, catalog.New(catalog.Options{Self: h.addr}).View)
	h.SetKeys(func(string) map[string]proof.Keyring { return map[string]proof.Keyring{"db": keys} })
	guardedRequest.Handle(h.Peers, func(context.Context, netip.Addr, string) string { h.served++; return "done" })
	return h
}

// request returns what the host would send to another one.
func (h *guardedHost) request(to *guardedHost) message {
	return guardedRequest.message("db").sealed(h.keys("db"), to.addr)
}

var (
	noKey     = proof.Keyring{}
	firstStep = proof.Keyring{Keys: []string{"a"}}
	keyA      = proof.Keyring{Keys: []string{"a"}, Required: true}
	keyB      = proof.Keyring{Keys: []string{"b"}, Required: true}
	bothKeys  = proof.Keyring{Keys: []string{"b", "a"}, Required: true}
)

func TestGuardedRequests(t *testing.T) {
	for _, c := range []struct {
		name             string
		from, to         proof.Keyring
		served, believed bool
	}{
		{"no keys", noKey, noKey, true, true},
		{"to a host that has begun", noKey, firstStep, true, true},
		{"from a host that has begun", firstStep, noKey, true, true},
		{"to a host that has finished", firstStep, keyA, true, true},
		{"from a host that has finished", keyA, firstStep, true, true},
		{"one key in common", keyA, bothKeys, true, true},
		{"from a host without the key", noKey, keyA, false, false},
		{"from a host with another key", keyB, keyA, false, false},
		{"to a host without the key", keyA, noKey, true, false},
	} {
		from, to := newGuardedHost("10.0.0.1", c.from), newGuardedHost("10.0.0.2", c.to)
		m := from.request(to)
		reply, err := m.openReply(from.keys("db"), to.addr, to.dispatch(t.Context(), from.addr, m.encode()))
		if believed := err == nil && string(reply) == `"done"`; believed != c.believed || to.served == 1 != c.served {
			t.Errorf("%s: served %d times, reply %q, %v", c.name, to.served, reply, err)
		}
		if !c.believed && !errors.Is(err, ErrOtherKey) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// A proof is valid for one request to one host, and for no reply to another request.
func TestProofsCannotBeReused(t *testing.T) {
	one, two := newGuardedHost("10.0.0.1", keyA), newGuardedHost("10.0.0.2", keyA)
	web := newGuardedHost("10.0.0.4", noKey)
	changed := one.request(two)
	changed.args = encode("")
	relayed := message{name: "relay", args: encode(relayArgs{To: two.addr, Request: one.request(two).encode()})}
	for name, m := range map[string]message{"passed on": one.request(web), "changed": changed, "relayed": relayed} {
		if reply := two.dispatch(t.Context(), one.addr, m.encode()); two.served > 0 {
			t.Fatalf("a request that was %s is served: %s", name, reply)
		}
	}
	first := one.request(two)
	reply := two.dispatch(t.Context(), one.addr, first.encode())
	if _, err := one.request(two).openReply(one.keys("db"), two.addr, reply); err == nil {
		t.Error("a recorded reply counts")
	}
	if _, err := first.openReply(one.keys("db"), two.addr, bytes.Replace(reply, []byte("done"), []byte("else"), 1)); err == nil {
		t.Error("a changed reply counts")
	}
}

// Without a key, a request travels as in earlier releases.
func TestNoKeyAddsNothing(t *testing.T) {
	one, two := newGuardedHost("10.0.0.1", noKey), newGuardedHost("10.0.0.2", firstStep)
	request := one.request(two).encode()
	if reply := two.dispatch(t.Context(), one.addr, request); string(request) != `{"guarded":"db"}` || string(reply) != `"done"` {
		t.Errorf("request %s, reply %s", request, reply)
	}
}
