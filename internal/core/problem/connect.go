package problem

import (
	"errors"
	"syscall"
)

// ownErrors are those with which the kernel ends a connection before a packet has left the host.
// A router can report that a network is unreachable, too.
var ownErrors = []struct {
	err    error
	remedy string
}{
	{syscall.EADDRNOTAVAIL, "Look at {host} itself: it has no free local port for the connection, or no address. " +
		"Run there: ss -s. End idle connections, or widen net.ipv4.ip_local_port_range."},
	{syscall.EINVAL, "Look at {host} itself: its kernel rejects that address, as with a blackhole route. See its routes with ip route, or ip -6 route."},
	{syscall.ENETUNREACH, "Look at {host} itself: it has no route to that address, or its router has none. See its routes with ip route, or ip -6 route."},
}

// AfterConnect returns the problem of a connection that has failed with an error. If that error says
// nothing about the other end, the remedy is about this host.
func (p Problem) AfterConnect(err error) Problem {
	for _, own := range ownErrors {
		if errors.Is(err, own.err) {
			p.Remedy = own.remedy
		}
	}
	return p
}
