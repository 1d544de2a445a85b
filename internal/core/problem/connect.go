package problem

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
)

const noLocalPort = "Look at {host} itself: it has no free local port for the connection, or no address. " +
	"Run there: ss -s. End idle connections, or widen net.ipv4.ip_local_port_range."

// ownErrors are those with which the kernel ends a connection before a packet has left the host.
// A router can report that a network is unreachable, too.
var ownErrors = []struct {
	err    error
	remedy string
}{
	{syscall.EADDRNOTAVAIL, noLocalPort},
	{syscall.EADDRINUSE, noLocalPort}, // if the connection is bound to an address first
	{syscall.EINVAL, "Look at {host} itself: its kernel rejects that address, as with a blackhole route. See its routes with ip route, or ip -6 route."},
	{syscall.EPERM, "Look at {host} itself: its own firewall keeps the packets from leaving. See its rules with nft list ruleset."},
	{syscall.ENETUNREACH, "Look at {host} itself: it has no route to that address, or its router has none. See its routes with ip route, or ip -6 route."},
}

// TraceSilence returns how to find out where the connections of a listener to an address get lost.
func TraceSilence(address string) string {
	return "If it answers in time on its own machine, look at the check, its route back, firewalls, and on the listener's host at: ip route get " + address + "; ip neigh."
}

// SilentPort is the detail of a problem whose database server has not responded in time.
const SilentPort = "no response from the port of its server"

// IsStall reports whether the problem is a request between its host and others that has ended in
// neither a response nor a refusal. A connection that is known to have never been made is no stall.
// Hosts of 0.12 say so only in the detail.
func (p Problem) IsStall() bool {
	detail := p.Arguments["detail"]
	timedOut := strings.HasSuffix(detail, "timed out") && !strings.Contains(detail, "dial ") && !strings.Contains(detail, "connect")
	return detail == SilentPort || timedOut && slices.Contains(OfClientChecks, p.Code)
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

// IsOfNetwork reports whether a check has failed by an error of the system or a timeout, and so not by what a server has said.
func IsOfNetwork(err error) bool {
	_, isSystemError := errors.AsType[syscall.Errno](err)
	return isSystemError || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}
