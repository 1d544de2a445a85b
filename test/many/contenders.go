package main

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"murakumo/test/lab"
)

// contender writes the configuration of a host and returns the command to run. The first host is preferred.
type contender func(l load, h *lab.Host, first bool) []string

var contenders = map[string]contender{"murakumo": load.murakumo, "keepalived": load.keepalived}

// vip returns the address of an alias.
func vip(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, byte(1 + i/250), byte(1 + i%250)}) }

// isVIP reports whether an address is that of an alias.
func isVIP(ip netip.Addr) bool { return ip.Is4() && ip.As4()[0] == 10 && ip.As4()[2] > 0 }

// firstPort is the port of the service of the first alias.
const firstPort = 20000

func (l load) murakumo(h *lab.Host, first bool) []string {
	var text strings.Builder
	keys := "priority: backup"
	if first {
		keys = "priority: master"
	}
	if l.exclusive {
		keys += ", exclusive: true"
		text.WriteString("arbiter:\n  voters: [10.77.0.1, 10.77.0.2, 10.77.0.3]\n")
	}
	text.WriteString("alias:\n")
	for i := range l.aliases {
		check := ""
		if l.checked {
			check = fmt.Sprintf(", check: tcp_check %d", firstPort+i)
		}
		fmt.Fprintf(&text, "  - {name: s%d, vip: %v/16, %s%s}\n", i, vip(i), keys, check)
	}
	return h.Murakumo(*murakumo, text.String())
}

// suitsKeepalived reports whether keepalived can do the same. VRRP has 255 virtual routers, no TCP checks and no leases.
func (l load) suitsKeepalived() bool { return l.aliases <= 255 && !l.checked && !l.exclusive }

func (l load) keepalived(h *lab.Host, first bool) []string {
	var text strings.Builder
	priority := 100
	if first {
		priority = 150
	}
	for i := range l.aliases {
		fmt.Fprintf(&text, `vrrp_instance s%d {
  interface eth0
  virtual_router_id %d
  priority %d
  virtual_ipaddress {
    %v/16
  }
}
`, i, i+1, priority, vip(i))
	}
	return h.Keepalived(text.String())
}

// serve accepts connections for a number of aliases, for ever.
func serve(aliases string) {
	n, err := strconv.Atoi(aliases)
	lab.Must(err)
	for i := range n {
		l, err := net.Listen("tcp", fmt.Sprintf(":%d", firstPort+i))
		lab.Must(err)
		go func() {
			for {
				c, err := l.Accept()
				lab.Must(err)
				c.Close()
			}
		}()
	}
	select {}
}
