package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/cluster/gossip/seal"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/testkit/needs"
)

// TestProbe: a new host learns why it could not join, from a real node.
func TestProbe(t *testing.T) {
	cat := catalog.New(catalog.Options{Self: addr("127.0.0.3")})
	voters := []netip.Addr{addr("127.0.0.3"), addr("127.0.0.5"), addr("2001:db8::1")}
	g, err := New(Config{Self: addr("127.0.0.3"), Gossip: config.Gossip{NodeLifetime: 10 * time.Second, SendInterval: time.Second, ReceiveTimeout: 3 * time.Second}, Keys: []string{"right"}, Voters: voters}, cat)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- g.Run(ctx) }()
	defer func() { cancel(); <-ended }()
	<-g.Ready()
	closed := fmt.Sprint("127.0.0.1:", needs.ClosedPort(t, "tcp"))
	for _, c := range []struct{ nodes, key, problem string }{
		{"127.0.0.3", "right", ""},
		{"127.0.0.3", "wrong", "has another auth-key"},
		{closed, "right", "does not respond: start murakumo there"},
		{closed + " 127.0.0.3", "right", ""},
		{"127.0.0.4", "right", "127.0.0.4 is this host: name another one"},
		{"127.0.0.4 127.0.0.3", "right", ""},
		{"nowhere.invalid", "right", "this host finds no address of nowhere.invalid"},
	} {
		cfg := &config.Config{Host: config.Host{Addrs: []netip.Addr{addr("127.0.0.4")}}, AuthKeys: []string{c.key}, InitialNodes: strings.Fields(c.nodes), Gossip: config.Gossip{Port: uint16(g.port.Load())}}
		if err := Probe(t.Context(), cfg); err == nil != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
			t.Errorf("%s with the %s key: %v", c.nodes, c.key, err)
		}
	}
	// The set is too large for an exchange.
	cat.Update(func(own *catalog.Edit) {
		for i := range 40 {
			if err := own.Put(catalog.Record{Name: fmt.Sprint("web-", i), Addr: addr("10.0.0.100"), Priority: catalog.Backup, Weight: 1}); err != nil {
				t.Error(err)
			}
		}
	})
	cfg := &config.Config{AuthKeys: []string{"right"}, InitialNodes: []string{"127.0.0.3"}, Gossip: config.Gossip{Port: uint16(g.port.Load())}}
	if sets, missing, err := Survey(t.Context(), cfg); err != nil || len(sets) != 1 || sets[0].Len() != 40 || missing != nil {
		t.Errorf("the survey has %v and lacks %v: %v", sets, missing, err)
	}
	if got, err := AskVoters(t.Context(), cfg); err != nil || !slices.Equal(got, voters) {
		t.Errorf("the voters are %v: %v", got, err)
	}
	cfg.AuthKeys = []string{"wrong"}
	if sets, _, err := Survey(t.Context(), cfg); err == nil {
		t.Errorf("a host with another key got %v", sets)
	}
	if g.admission.isHeard() {
		t.Error("a host that only asks counts as another node")
	}

	// In earlier releases, memberlist responds. Here it does if the message has another spelling.
	cfg.AuthKeys = []string{"right"}
	response, err := askInitial(t.Context(), cfg, strings.Replace(emptyState, "Nodes\x00", "Nodes\xcc\x00", 1))
	if m, problem := decode(seal.UserState(response)); err != nil || problem != nil || len(m.held) != 1 || m.voters != nil {
		t.Errorf("memberlist's response has %v: %v, %v", m.held, err, problem)
	}
}

// A node without an arbiter differs from one of an earlier release, which does not name its voters.
func TestNoVoters(t *testing.T) {
	for _, voters := range []*[]netip.Addr{nil, new([]netip.Addr)} {
		m, err := decode(message{via: addr("10.0.0.1"), kind: kindState, voters: voters}.encode())
		if err != nil || (m.voters == nil) != (voters == nil) {
			t.Errorf("sent %v, received %v: %v", voters, m.voters, err)
		}
	}
}

// A node that does not answer is asked again, and is not taken for one of an earlier release.
func TestVotersAreAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		voters := []netip.Addr{addr("10.0.0.1")}
		failing := func(times int) func() (message, error) {
			return func() (message, error) {
				if times--; times >= 0 {
					return message{}, errOtherKey
				}
				return message{voters: &voters}, nil
			}
		}
		if got, err := votersFrom(t.Context(), failing(voterTries-1)); err != nil || !slices.Equal(got, voters) {
			t.Errorf("at the last try, the voters are %v: %v", got, err)
		}
		if _, err := votersFrom(t.Context(), failing(voterTries)); !errors.Is(err, ErrVotersUnknown) || errors.Is(err, errOtherKey) {
			t.Errorf("without an answer: %v", err)
		}
		if _, err := votersFrom(t.Context(), func() (message, error) { return message{}, nil }); !errors.Is(err, ErrTooOld) {
			t.Errorf("an earlier release: %v", err)
		}
	})
}
