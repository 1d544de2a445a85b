package server

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/config/address"
	local "murakumo/internal/serve/dns"
)

const (
	// ownTime is how long the addresses of this machine are remembered.
	ownTime = time.Second
	// neighbourTime is the same for a client that they admit. To read them takes long on a host with many virtual IPs.
	neighbourTime = time.Minute
)

// ownAddresses are the addresses of this machine. Its own programs may use recursion over each of them, also over a global
// one. Nobody else can: the kernel drops packets from outside that have one of these as their source.
type ownAddresses struct {
	read func() ([]net.Addr, error) // nil: those of the machine

	reading sync.Mutex // lets one query at a time read them
	latest  atomic.Pointer[ownNetworks]
}

// ownNetworks are the addresses and subnets of this machine at one moment. They are immutable.
type ownNetworks struct {
	addrs   map[netip.Addr]bool
	subnets []netip.Prefix
	at      time.Time
}

// has reports whether an address is one of them now.
func (o *ownAddresses) has(a netip.Addr) bool { return o.within(ownTime).addrs[address.OfClient(a)] }

// subnetOf returns the subnet of this machine in which an address is, if there is one.
func (o *ownAddresses) subnetOf(a netip.Addr) (netip.Prefix, bool) {
	for _, subnet := range o.within(ownTime).subnets {
		if subnet.Contains(a) {
			return subnet, true
		}
	}
	return netip.Prefix{}, false
}

// isNeighbour reports whether a client is this machine, or in one of its subnets.
func (o *ownAddresses) isNeighbour(client netip.Addr) bool {
	return o.within(neighbourTime).contains(client) || o.within(ownTime).contains(client)
}

func (n *ownNetworks) contains(client netip.Addr) bool {
	return address.Admits(n.subnets, client) || n.addrs[address.OfClient(client)]
}

// within returns the networks, which it reads again if they have that age. Until then it takes no lock.
func (o *ownAddresses) within(age time.Duration) *ownNetworks {
	if n := o.latest.Load(); n.isYounger(age) {
		return n
	}
	o.reading.Lock()
	defer o.reading.Unlock()
	if !o.latest.Load().isYounger(age) {
		o.latest.Store(o.readNetworks())
	}
	return o.latest.Load()
}

func (n *ownNetworks) isYounger(age time.Duration) bool { return n != nil && time.Since(n.at) <= age }

func (o *ownAddresses) readNetworks() *ownNetworks {
	read := o.read
	if read == nil {
		read = net.InterfaceAddrs
	}
	all, err := read()
	n := &ownNetworks{addrs: make(map[netip.Addr]bool, len(all)), at: time.Now()}
	if before := o.latest.Load(); err != nil && before != nil { // a lack of file descriptors must not lock clients out
		n.addrs, n.subnets = before.addrs, before.subnets
		return n
	}
	for _, of := range all {
		prefix, err := netip.ParsePrefix(of.String())
		if err != nil {
			continue
		}
		n.addrs[prefix.Addr()] = true
		if prefix.IsSingleIP() && local.SharedSpace.Contains(prefix.Addr()) {
			prefix = local.SharedSpace
		}
		if !prefix.IsSingleIP() && !slices.Contains(n.subnets, prefix.Masked()) {
			n.subnets = append(n.subnets, prefix.Masked())
		}
	}
	return n
}
