package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/core/availability"
)

// probeTimeout is the patience of a client on an idle machine. A lost SYN is not repeated within it.
const probeTimeout = 900 * time.Millisecond

// mixedClient is a machine without a daemon.
type mixedClient struct {
	name, ns string
	patience func() time.Duration
}

// clientOutage is a time in which a client did not get a service. Its ends are exact to one pause of the probe.
type clientOutage struct {
	client, alias string
	way           string    // such as "address" or "listener of h2"
	from          time.Time // when the first request began that failed
	to            time.Time // when the next one succeeded; zero: none has
	saw           string    // the first error
	onlyLate      bool      // it is one request that timed out. A client that repeats a lost packet would have been served
}

// clientProbe is one request that a client repeats all the time.
type clientProbe struct {
	client, alias, way string
	ask                func(context.Context) (string, error)
	want               func(active *mixedHost) string // the right answer; nil: any
	// logs has the requests for each subject that the probe is a witness of.
	logs map[availability.Subject]*requestLog

	mu      sync.Mutex // guards what follows
	answer  string     // the latest; "": it failed
	outages []clientOutage
}

// startClients starts two clients. Both use all addresses, and each one the names and listeners of two hosts.
func (c *mixedCluster) startClients(t *testing.T) {
	for i, name := range []string{"desk", "router"} {
		c.clients = append(c.clients, &mixedClient{name: name, ns: c.plug(t, name, fmt.Sprintf("10.0.0.5%d", i+1)), patience: c.stalls.patience})
	}
	// A router trusts a MAC address for many minutes, so only an announcement corrects it.
	must(t, inNetwork(c.clients[1].ns, func() error {
		return os.WriteFile("/proc/sys/net/ipv4/neigh/eth0/base_reachable_time_ms", []byte("1200000"), 0)
	}))
	add := func(p *clientProbe, pause time.Duration, subjects ...availability.Subject) {
		p.logs = map[availability.Subject]*requestLog{}
		for _, s := range subjects {
			p.logs[s] = &requestLog{}
		}
		c.probes = append(c.probes, p)
		repeatEvery(t, pause, func() { p.try(t.Context()) })
	}
	itsName := func(active *mixedHost) string { return active.name }
	for _, client := range c.clients {
		for _, a := range mixedAliases {
			if a.address != "" {
				ask := func(ctx context.Context) (string, error) { return client.fetch(ctx, a.address+":"+mixedBackendPort) }
				add(&clientProbe{client: client.name, alias: a.name, way: "address", ask: ask, want: itsName}, 250*time.Millisecond, availability.OfService(a.name))
			}
		}
	}
	var everyHost []string
	for _, h := range c.hosts {
		everyHost = append(everyHost, h.addr)
	}
	for i, h := range c.hosts {
		client, at := c.clients[i%len(c.clients)], netip.MustParseAddr(h.addr)
		byName := func(alias string, want func(*mixedHost) string, subjects ...availability.Subject) {
			ask := func(ctx context.Context) (string, error) { return client.resolve(ctx, h, alias) }
			add(&clientProbe{client: client.name, alias: alias, way: "DNS of " + h.name, ask: ask, want: want}, 500*time.Millisecond, subjects...)
		}
		byListener := func(alias, port string, want func(*mixedHost) string) {
			ask := func(ctx context.Context) (string, error) { return client.fetch(ctx, h.addr+":"+port) }
			add(&clientProbe{client: client.name, alias: alias, way: "listener of " + h.name, ask: ask, want: want}, 500*time.Millisecond,
				availability.OfListener("to-"+alias, at), availability.OfService(alias)) // it follows the name
		}
		byNameAndPort := func(alias string, want func(*mixedHost) string) {
			ask := func(ctx context.Context) (string, error) { return client.fetchByName(ctx, h, alias) }
			add(&clientProbe{client: client.name, alias: alias, way: "name from " + h.name, ask: ask, want: want}, 500*time.Millisecond,
				availability.OfService(alias))
		}
		byName(soloAlias, func(active *mixedHost) string { return active.addr })
		byName("www", func(*mixedHost) string { return strings.Join(everyHost, " ") }, availability.OfResolver(at))
		byNameAndPort(soloAlias, itsName)
		byNameAndPort("www", nil)
		byListener(soloAlias, soloListenerPort, itsName)
		byListener("www", wwwListenerPort, nil)
	}
}

// fetch returns the name of the host whose backend answers at an address.
func (c *mixedClient) fetch(ctx context.Context, address string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.patience())
	defer cancel()
	conn, err := dialIn(c.ns)(ctx, "tcp", address)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(c.patience()))
	name := make([]byte, len("h1"))
	if _, err := io.ReadFull(conn, name); err != nil {
		return "", err
	}
	return string(name), nil
}

// fetchByName asks a host for a name, and tries each of its addresses.
func (c *mixedClient) fetchByName(ctx context.Context, resolver *mixedHost, name string) (answer string, err error) {
	addresses, err := c.resolve(ctx, resolver, name)
	for address := range strings.FieldsSeq(addresses) {
		if answer, err = c.fetch(ctx, address+":"+mixedBackendPort); err == nil {
			break
		}
	}
	return answer, err
}

var errNoAddress = errors.New("the response has no address")

// resolve returns the sorted addresses that a host has for a name.
func (c *mixedClient) resolve(ctx context.Context, h *mixedHost, name string) (string, error) {
	conn, err := dialIn(c.ns)(ctx, "udp", h.addr+":53")
	if err != nil {
		return "", err
	}
	defer conn.Close()
	query := new(dns.Msg).SetQuestion(name+".lab.internal.", dns.TypeA)
	response, _, err := (&dns.Client{Timeout: c.patience()}).ExchangeWithConn(query, &dns.Conn{Conn: conn})
	if err != nil {
		return "", err
	}
	var addresses []string
	for _, record := range response.Answer {
		if a, ok := record.(*dns.A); ok {
			addresses = append(addresses, a.A.String())
		}
	}
	if len(addresses) == 0 {
		return "", errNoAddress
	}
	slices.Sort(addresses)
	return strings.Join(addresses, " "), nil
}

// try makes the request once, and notes when an outage begins or ends.
func (p *clientProbe) try(ctx context.Context) {
	began := time.Now()
	answer, err := p.ask(ctx)
	for subject, log := range p.logs {
		hasResponded := subject.Kind == availability.Resolver && errors.Is(err, errNoAddress)
		log.add(began, err == nil || hasResponded)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = answer
	last := len(p.outages) - 1
	wasOut := last >= 0 && p.outages[last].to.IsZero()
	switch {
	case err != nil && !wasOut:
		p.outages = append(p.outages, clientOutage{client: p.client, alias: p.alias, way: p.way, from: began, saw: err.Error(), onlyLate: os.IsTimeout(err)})
	case err != nil:
		p.outages[last].onlyLate = false
	case wasOut:
		p.outages[last].to = time.Now()
	}
}

// wrong returns how the latest answer differs from the right one, or "".
func (p *clientProbe) wrong(active *mixedHost) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.answer == "":
		return fmt.Sprintf("%s does not get %s by %s", p.client, p.alias, p.way)
	case p.want != nil && p.answer != p.want(active):
		return fmt.Sprintf("%s gets %q for %s by %s, not %q", p.client, p.answer, p.alias, p.way, p.want(active))
	}
	return ""
}

// outagesSince returns the outages of all clients that were not over at a time, the earliest first.
func (c *mixedCluster) outagesSince(since time.Time) (all []clientOutage) {
	for _, p := range c.probes {
		p.mu.Lock()
		for _, o := range p.outages {
			if o.to.IsZero() || o.to.After(since) {
				all = append(all, o)
			}
		}
		p.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b clientOutage) int { return a.from.Compare(b.from) })
	return all
}

// wrongNow returns the first thing that kernels, hooks or clients show to be wrong, or "".
func (c *mixedCluster) wrongNow() string {
	active := map[string]*mixedHost{}
	for _, a := range mixedAliases {
		holders := c.kernels.holdersOf(a.name)
		if a.hooked {
			byHooks := c.activeByHooks(a.name)
			if a.address != "" && !slices.Equal(byHooks, holders) {
				return fmt.Sprintf("%s is on %v, and the last hook was on-activate on %v", a.name, holders, byHooks)
			}
			holders = byHooks
		}
		if len(holders) != 1 {
			return fmt.Sprintf("%s is on %v", a.name, holders)
		}
		active[a.name] = c.hostNamed(holders[0])
	}
	for _, p := range c.probes {
		if wrong := p.wrong(active[p.alias]); wrong != "" {
			return wrong
		}
	}
	return ""
}

// notSpread returns the first name that a host answers wrongly, or a listener that lacks a backend, or "".
func (c *mixedCluster) notSpread(t *testing.T) string {
	client := c.clients[0]
	want := map[string]string{}
	for _, h := range c.hosts {
		want[h.name] = h.addr
		want[h.editionName(h.edition)] = h.addr
		want[h.editionName(h.edition-1)] = ""
	}
	for _, a := range mixedAliases {
		if a.address != "" {
			want[a.name] = a.address
		}
	}
	for _, h := range c.hosts {
		for name, address := range want {
			if got, err := client.resolve(t.Context(), h, name); got != address || err != nil && !errors.Is(err, errNoAddress) {
				return fmt.Sprintf("%s answers %s with %q, not %q (%v)", h.name, name, got, address, err)
			}
		}
		reached := map[string]bool{}
		for tries := 0; len(reached) < len(c.hosts); tries++ {
			name, err := client.fetch(t.Context(), h.editionListener())
			if err != nil || tries == 40 {
				return fmt.Sprintf("the listener %s leads only to %v (%v)", h.editionListener(), reached, err)
			}
			reached[name] = true
		}
	}
	return ""
}
