// Package synprobe tests whether TCP ports accept connections, without making one.
//
// It sends a SYN from a raw socket, and reads the response. The kernel of this host knows no such
// connection, so it resets the one that a SYN-ACK offers. The handshake never ends, and the server
// program notices nothing: it logs no line, and MariaDB counts no error against this host.
//
// It needs CAP_NET_RAW, which packaging/vip.conf grants and packaging/hardened.conf does not.
package synprobe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Result is what a probe has shown about one port.
type Result uint8

// The results.
const (
	// NotProbed says nothing about the port. This host lacks the capability or a route, its own
	// firewall has stopped the SYN, or the caller has cancelled the probe.
	NotProbed Result = iota
	Accepted         // a SYN-ACK has arrived
	Refused          // a reset has arrived
	Silent           // no TCP segment has arrived in time. An ICMP error counts as silence
)

func (r Result) String() string {
	return [...]string{"not probed", "accepted", "refused", "silent"}[r]
}

// Func is the type of [Probe], for a simulated network to replace it.
type Func func(ctx context.Context, targets []netip.AddrPort, timeout time.Duration) ([]Result, error)

// Probe tests all targets at once, and returns a result for each, in their order. It returns when
// all have responded, or after the timeout. Within that time it sends a silent target three SYNs.
//
// The results are valid also with an error, which only explains those that are NotProbed.
// If this machine has the address of a target, this machine responds.
func Probe(ctx context.Context, targets []netip.AddrPort, timeout time.Duration) ([]Result, error) {
	batches, err := batchesFor(targets)
	errs := make([]error, len(batches))
	var running sync.WaitGroup
	for i, b := range batches {
		running.Go(func() { errs[i] = b.run(ctx, timeout) })
	}
	running.Wait()

	results := make([]Result, len(targets))
	for _, b := range batches {
		for i, target := range targets {
			if result, found := b.results[unmapped(target)]; found {
				results[i] = result
			}
		}
	}
	return results, errors.Join(err, errors.Join(errs...))
}

// batchesFor divides the targets by the source address that a connection to them would have.
// It leaves out those without a route, and returns the error for them.
func batchesFor(targets []netip.AddrPort) (batches []*batch, err error) {
	byTarget := map[netip.Addr]*batch{} // nil: there is no route
	bySource := map[netip.Addr]*batch{}
	for _, target := range targets {
		target = unmapped(target)
		if _, isKnown := byTarget[target.Addr()]; !isKnown {
			source, routeErr := sourceFor(target.Addr())
			if routeErr != nil {
				err = errors.Join(err, routeErr)
			} else if bySource[source] == nil {
				bySource[source] = newBatch(source)
				batches = append(batches, bySource[source])
			}
			byTarget[target.Addr()] = bySource[source]
		}
		if b := byTarget[target.Addr()]; b != nil {
			b.results[target] = NotProbed
		}
	}
	return batches, err
}

// sourceFor returns the address from which this host reaches a target. It sends nothing.
func sourceFor(target netip.Addr) (netip.Addr, error) {
	if !target.IsValid() || target.IsUnspecified() || target.IsMulticast() {
		return netip.Addr{}, fmt.Errorf("cannot probe %v: it is not the address of a host", target)
	}
	const anyPort = 9
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(target, anyPort)))
	if err != nil {
		return netip.Addr{}, fmt.Errorf("finding the route to %v: %w", target, err)
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}

func unmapped(target netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(target.Addr().Unmap(), target.Port())
}
