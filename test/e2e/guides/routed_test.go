package guides

import (
	"fmt"
	"slices"

	"murakumo/test/e2e/container"
	"murakumo/test/e2e/wan"
)

// This file has the subnets of a guide with several sites.

// subnet is a switch with its hosts. Package wan has its router.
type subnet struct {
	*wan.Site // nil until the network is routed
	lan       *container.Switch
	hosts     []*host
	routerOn  func() // ends the cut of powerOff
}

// addSubnet boots hosts of the cluster in a further site. The first call makes 10.1.0.0/24, in which server-04 is 10.1.0.4.
// All other hosts are in s.first.
func (s *site) addSubnet(names ...string) *subnet {
	s.t.Helper()
	if s.first.Site == nil {
		s.first.Site = s.wan.Add(s.t, s.first.lan.Name)
		for _, h := range s.first.hosts {
			if !h.off {
				h.addRoute()
			}
		}
	}
	s.subnets++
	n := &subnet{lan: container.NewSwitch(s.t, fmt.Sprintf("10.%d.0.99/24", s.subnets))}
	n.Site = s.wan.Add(s.t, n.lan.Name)
	for _, name := range names {
		s.cluster = append(s.cluster, s.bootIn(n, name, n.Addr(s.numberOf(name))))
	}
	return n
}

// plug connects a host to its switch.
func (h *host) plug() {
	h.site.t.Helper()
	h.subnet.lan.Plug(h.site.t, h.Host, h.addr+"/24")
	if h.subnet.Site != nil {
		h.addRoute()
	}
}

func (h *host) addRoute() {
	h.site.t.Helper()
	h.sh("ip route add default via " + h.subnet.Gateway())
}

// powerOff cuts the power of the router and of all servers. A client stays.
func (n *subnet) powerOff() {
	n.routerOn = n.Cut()
	for _, h := range n.servers() {
		if !h.off {
			h.powerOff()
		}
	}
}

// powerOn ends powerOff. A cut of the link stays.
func (n *subnet) powerOn() {
	n.routerOn()
	for _, h := range n.servers() {
		h.powerOn()
	}
}

// servers returns the hosts of the cluster that are in the subnet.
func (n *subnet) servers() []*host {
	return slices.DeleteFunc(slices.Clone(n.hosts), func(h *host) bool { return !slices.Contains(h.site.cluster, h) })
}
