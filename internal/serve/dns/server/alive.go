package server

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"murakumo/internal/host/machine"
)

// aliveTimeout is how long one query of Alive waits for its response.
const aliveTimeout = time.Second

// Alive sends a query to each socket of the server, over UDP and TCP in turn, and retries until ctx is done. It returns nil
// when all sockets responded, whatever the response. An address that this host cannot reach, because its interface is gone,
// counts as responding. So do all while the loopback is down: the server may serve other hosts, and a restart repairs nothing.
func (s *Server) Alive(ctx context.Context) error {
	q := aliveQuery()
	for _, k := range s.sockets {
		if err := probe(ctx, k.reachable(), q); err != nil {
			return err
		}
	}
	return nil
}

// aliveQuery returns the query of Alive.
func aliveQuery() *dns.Msg {
	// Class CH is refused at once, without the table or an upstream.
	q := new(dns.Msg).SetQuestion("alive.murakumo.", dns.TypeTXT)
	q.Question[0].Qclass = dns.ClassCHAOS
	return q
}

// reachable returns the address by which this host reaches the socket.
func (k socket) reachable() netip.AddrPort {
	switch {
	case !k.wildcard:
		return k.addr
	case k.addr.Addr().Is4():
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), k.addr.Port())
	}
	return netip.AddrPortFrom(netip.IPv6Loopback(), k.addr.Port())
}

// probe sends a query until there is a response, the loopback is down, or ctx is done.
func probe(ctx context.Context, at netip.AddrPort, q *dns.Msg) error {
	for try := 0; ; try++ {
		err := probeOnce(ctx, []string{"udp", "tcp"}[try%2], at, q)
		if !isDead(err) || machine.LoopbackIsDown() { // only after a failure: the kernel can be slow to list its links
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("dns: no response from %v over UDP or TCP: %w", at, err)
		}
	}
}

// isDead reports whether an error means that the server does not work: no response in time, or no socket. Other errors are
// about the network, or about a busy server.
func isDead(err error) bool {
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.ECONNREFUSED)
}

// probeOnce sends a query and reads the response. If the server is dead, it returns after aliveTimeout or when ctx is
// done.
func probeOnce(ctx context.Context, network string, at netip.AddrPort, q *dns.Msg) error {
	try, cancel := context.WithTimeout(ctx, aliveTimeout)
	defer cancel()
	_, _, err := (&dns.Client{Net: network}).ExchangeContext(try, q, at.String())
	if isDead(err) {
		<-try.Done()
	}
	return err
}
