package problem

import (
	"net/netip"
	"time"
)

// This file has the rows about the network between hosts.

// ofPaths are the problems of packets between two hosts.
var ofPaths = []Code{Unheard.Code, Deaf.Code, SlowPath.Code, Loss.Code, MTU.Code, NoTCP.Code}

// ofUDP follows from packets that do not arrive.
var ofUDP = []Code{NoReport.Code, NoLease.Code, VIPOccupied.Code, SlowPath.Code, Loss.Code, MTU.Code, NoTCP.Code}

// OfBackends follows from a [LinkDown] of the host's own address. That of another interface does not explain it.
var OfBackends = []Code{NoBackend.Code, OnlyBackups.Code, BackendOut.Code, BackendAwaited.Code, BackendUnresolved.Code, NoNamesBelow.Code}

// andRoutes ends a remedy for lost packets: nothing tells a firewall from a wrong route on the way, or from packets that come too late.
const andRoutes = " If it is, look for a saturated link, and at the routes between them: ip route get ADDRESS"

const restoreRoute = "Restore the route there: ip route. If you have removed the route on purpose, restart the daemon to end this warning."

// The rows.
var (
	LinkDown = Define[Link](Row{
		Code: "cut-off", Kind: KindUnreachable, Severity: Warning, Effect: Stops, Firsthand: true,
		Explains: append([]Code{NoUpstream.Code, NoNames.Code, QueriesFail.Code, DomainsFail.Code, DefaultRouteLost.Code, PortUnreached.Code, VIPMissing.Code, RouteMissing.Code, NoticesWait.Code, SecondaryDeaf.Code}, ofOutside...),
		Title:    "{host}: {link}",
		Remedy:   "Look there at the cable, its port on the switch, and the interface with its netmask: ip addr",
	})
	// Nothing shows which checks need the loopback, so it explains none.
	LoopbackDown = Define[None](Row{
		Code: "loopback-down", Kind: KindUnreachable, Severity: Warning,
		Title: "the loopback interface of {host} is down", Reason: "no program or check there can connect to an address of that host",
		Remedy: "Run there: ip link set lo up",
	})
	// DefaultRouteLost has its effect only while another candidate has the route.
	DefaultRouteLost = Define[LostRoute](Row{
		Code: "default-route-lost", Kind: KindService, Severity: Warning, Effect: Doubts, Clients: SomeClients, After: settling, NoticedLate: true,
		Title: "{host} has lost its default route for {family}", Reason: "clients of {alias} that it reached by that route get no response",
		Remedy: restoreRoute,
	})
	StandbyRouteLost = DefaultRouteLost.If("the host is a standby", Row{
		Reason: "another host of {alias} has that route",
		Remedy: restoreRoute,
	})
	// PortUnreached harms clients only on an active host that has lost the port, and serves nobody.
	PortUnreached = Define[ProbedPort](Row{
		Code: "port-unreached", Kind: KindService, Severity: Warning, Effect: Doubts, NoticedLate: true, Explains: []Code{FailedWhileActive.Code},
		Title: "port {port} of {alias} is closed on {host}, and open on another host", Reason: "{detail}",
		Remedy: "Look at the firewall of {host}, and at the addresses at which the server listens: ss -tlpn. Other hosts try that port at the host's own address. " +
			"If only clients may connect, keep the other hosts out on all of them, or end these probes with move-when-unreached: false.",
	})
	NoRoute = Define[PathFault](Row{
		Code: "no-route", Kind: KindUnreachable, Severity: Warning, Spread: Path, Explains: append([]Code{Alone.Code, NoReport.Code}, ofPaths...),
		Title: "{host} has no working route to {peers}", Reason: "{detail}",
		Remedy: "Look there at the routes: ip route",
	})
	Unheard = Define[PathFault](Row{
		Code: "one-way", Kind: KindUnreachable, Severity: Warning, Spread: Path, Reverse: "deaf", Explains: ofUDP,
		Title:  "packets from {peers} to {host} do not arrive",
		Remedy: "Check that port {port}, UDP and TCP, is open in the firewall of {host} and on the way, and outbound on {peers}." + andRoutes,
	})
	Deaf = Define[PathFault](Row{
		Code: "deaf", Kind: KindUnreachable, Severity: Warning, Spread: Path, Reverse: "one-way", Explains: ofUDP,
		Title:  "packets from {host} to {peers} do not arrive",
		Remedy: "Check that port {port}, UDP and TCP, is open: inbound in the firewall of {peers}, outbound in the firewall of {host}, and on the way." + andRoutes,
	})
	Loss = Define[PathLoss](Row{
		Code: "packet-loss", Kind: KindUnreachable, Severity: Warning, Spread: Path, Reverse: "packet-loss", Explains: []Code{MTU.Code, NoTCP.Code}, Lingers: remeasured,
		Title: "packets between {host} and {peers} get lost", Reason: "{lost} of {sent} did not get through",
		Remedy: "Look at the cable, the NIC and the switch port of {host}, then at the network between them.",
	})
	SlowPath = Define[PathDelay](Row{
		Code: "slow-path", Kind: KindUnreachable, Severity: Warning, Spread: Path, Reverse: "slow-path", Explains: []Code{NoReport.Code, MTU.Code, NoTCP.Code},
		Title: "responses between {host} and {peers} come late", Reason: "one took {slowest}",
		Remedy: "Look on {host} for a saturated link (tc -s qdisc) or CPU, then at the network between them.",
	})
	MTU = Define[PathFault](Row{
		Code: "mtu", Kind: KindUnreachable, Severity: Warning, Spread: Path, Reverse: "mtu",
		Title:  "large packets between {host} and {peers} get lost, small ones arrive",
		Remedy: "Correct the MTU of {host}, of its switch port, or of a tunnel on the way.",
	})
	NoTCP = Define[PathFault](Row{
		Code: "no-tcp", Kind: KindUnreachable, Severity: Warning, Spread: Path, Reverse: "no-tcp",
		Title: "TCP connections between {host} and {peers} fail", Reason: "{detail}",
		Remedy: "Check that port {port}, TCP, is open in the firewalls of {host} and {peers}, and on the way.",
	})
	Clock = Define[Offset](Row{
		Code: "clock", Kind: KindSettings, Severity: Info, Spread: Path, Reverse: "clock",
		Title: "the clocks of {host} and {peers} differ", Reason: "by {offset}",
		Remedy: "Start a time service on {host}, such as chrony. No failover depends on the clocks.",
	})
)

// The arguments of these rows.
type (
	// Link says which network link of a host is down.
	Link struct{ Link string }
	// LostRoute is an alias, and the family of its virtual IPs that have no default route: IPv4 or IPv6.
	LostRoute struct {
		Alias, Family string
		Since         time.Time
	}
	// ProbedPort is a port of a service, and what the probes of other hosts get there.
	ProbedPort struct {
		Alias, Detail string
		Port          uint16
		Since         time.Time
	}
	// PathFault is a fault on the way to the gossip port of another host.
	PathFault struct {
		Peer   netip.Addr
		Port   uint16
		Detail string
	}
	// PathLoss counts the requests to another host.
	PathLoss struct {
		Peer       netip.Addr
		Lost, Sent int
	}
	// PathDelay has the longest time to a response of another host.
	PathDelay struct {
		Peer    netip.Addr
		Slowest time.Duration
	}
	// Offset is how much the clock of another host differs.
	Offset struct {
		Peer   netip.Addr
		Offset time.Duration
	}
)
