package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

const secondVIP = "10.1.0.100"

// secondCable connects eth1 of a host to another bridge, or to the same one.
func (l *lab) secondCable(t *testing.T, h *host, bridge, addr string) {
	t.Helper()
	port := "too-" + h.name
	run(t, "ip", "link", "add", "name", "eth1", "netns", h.ns, "type", "veth", "peer", "name", port, "netns", l.bridge)
	run(t, "ip", "-n", l.bridge, "link", "set", port, "master", bridge, "up")
	run(t, "ip", "-n", h.ns, "addr", "add", addr+"/24", "dev", "eth1")
	run(t, "ip", "-n", h.ns, "link", "set", "eth1", "up")
}

// cable pulls the cable of eth0, so that the host has no link there, or plugs it in again.
func (l *lab) cable(t *testing.T, state string, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		run(t, "ip", "-n", l.bridge, "link", "set", "to-"+h.name, state)
	}
}

// wantAddresses waits until only one host has the addresses, and returns how long that took.
func wantAddresses(t *testing.T, event string, on *host, all []*host, addrs ...string) time.Duration {
	t.Helper()
	start := time.Now()
	wait(t, event, settle, func() string {
		for _, h := range all {
			for _, a := range addrs {
				if has := h.cardWith(t, a) != ""; has != (h == on) {
					return fmt.Sprintf("%s has %s: %t", h.name, a, has)
				}
			}
		}
		return ""
	})
	return time.Since(start)
}

// TestTwoNetworks: an alias has an address in each of two networks. The active host loses the one by which the hosts hear each
// other. Another host gets all addresses, clients in the other network learn of that at once, and the duty does not move back.
// If the first network fails for all hosts, the second one is served on.
func TestTwoNetworks(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	one, two := all[0], all[1]
	run(t, "ip", "-n", l.bridge, "link", "add", "br1", "type", "bridge")
	run(t, "ip", "-n", l.bridge, "addr", "add", "10.1.0.2/24", "dev", "br1")
	run(t, "ip", "-n", l.bridge, "link", "set", "br1", "up")
	for i, h := range all {
		l.secondCable(t, h, "br1", fmt.Sprintf("10.1.0.1%d", i+1))
		h.edit(t, "vip: "+vip+"/24", "vip: ["+vip+"/24, "+secondVIP+"/24]")
		h.startWeb(t)
		h.startDaemon(t)
	}
	wantAddresses(t, "the first host has both addresses", one, all, vip, secondVIP)

	client, err := dialIn(l.bridge)(t.Context(), "tcp", net.JoinHostPort(secondVIP, vipPort))
	must(t, err)
	defer client.Close()
	must(t, client.(*net.TCPConn).SetKeepAlive(false)) // by that, it would find out itself
	l.cable(t, "down", one)
	took := wantAddresses(t, "the second host has both addresses", two, all, vip, secondVIP)
	t.Logf("one of two networks is cut: the other host has all addresses after %s", took.Round(10*time.Millisecond))
	client.SetReadDeadline(time.Now().Add(limit(time.Second)))
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, io.EOF) {
		t.Errorf("an open connection does not learn of the move: %v", err)
	}

	m := two.mark()
	l.cable(t, "up", one)
	one.tableShows(t, "Standby")
	l.cable(t, "down", one, two) // the switch fails
	time.Sleep(5 * time.Second)  // more than takeover-after
	wantAddresses(t, "nothing has moved", two, all, vip, secondVIP)
	l.cable(t, "up", one, two)
	one.tableShows(t, "Standby")
	if two.logged(m, "activity condition changed: web: inactive") >= 0 {
		t.Error("the duty has moved, although no other host had a better network")
	}
}

// TestTwoCardsInOneNetwork: the cable of the card with the virtual IP is pulled. The host must not answer for the address
// by its other card.
func TestTwoCardsInOneNetwork(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	one, two := all[0], all[1]
	for i, h := range all {
		l.secondCable(t, h, "br0", fmt.Sprintf("10.0.0.2%d", i+1))
		h.edit(t, vip+"/24", vip+"/24 eth0")
		h.startWeb(t)
		h.startDaemon(t)
	}
	wantAddresses(t, "the first host has the address", one, all, vip)
	l.cable(t, "down", one)
	took := wantAddresses(t, "only the second host has the address", two, all, vip)
	t.Logf("only the second host has the address after %s", took.Round(10*time.Millisecond))
}

// TestOtherMachine: keepalived still has the virtual IPs on a machine without Murakumo. No host adds them before they are free.
func TestOtherMachine(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	other := l.addHost(t, "keepalived", "10.0.0.30", "backup", "")
	held := map[string]string{vip: "32", vip6: "128"}
	run(t, "ip", "-n", other.ns, "addr", "add", vip+"/"+held[vip], "dev", "eth0")
	// As keepalived does. A kernel that still looks for duplicates gives the address up when a host asks for it.
	run(t, "ip", "-n", other.ns, "addr", "add", vip6+"/"+held[vip6], "dev", "eth0", "nodad")
	for i, h := range all {
		ip := []string{vip + "/24", vip6 + "/64 eth0"}[i] // the first host finds the one, the second one the other
		h.edit(t, "vip: "+vip+"/24", "vip: ["+ip+", "+[]string{vip6 + "/64 eth0", vip + "/24"}[i]+"]")
		h.startWeb(t)
		h.startDaemon(t)
	}
	for _, h := range all {
		h.waitLog(t, mark{}, "this alias needs attention", 20*time.Second)
	}
	for _, ip := range []string{vip, vip6} {
		for _, h := range all {
			if h.has(t, ip) {
				t.Errorf("%s has %s, too", h.name, ip)
			}
		}
		run(t, "ip", "-n", other.ns, "addr", "del", ip+"/"+held[ip], "dev", "eth0")
	}
	// Each of the hosts asks every half second. The one that notices first takes over.
	wait(t, "the addresses are free: one host has them", 10*time.Second, func() string {
		holders := 0
		for _, h := range all {
			v4, v6 := h.has(t, vip), h.has(t, vip6)
			if v4 != v6 {
				return h.name + " has one of them"
			}
			if v4 {
				holders++
			}
		}
		if holders != 1 {
			return fmt.Sprintf("%d hosts have them", holders)
		}
		return ""
	})
}

// contested is the warning of a host when another machine takes its virtual IP.
const contested = "another machine has a virtual IP of this host, too, so clients may reach that one: stop what holds it there, such as keepalived; this host keeps the address and has announced it again"

// keepalivedConf makes a machine take the virtual IPs.
const keepalivedConf = `global_defs {
  router_id other
}
vrrp_instance web {
  state MASTER
  interface eth0
  virtual_router_id 51
  priority 150
  advert_int 1
  virtual_ipaddress { ` + vip + `/24 dev eth0 }
  virtual_ipaddress_excluded { ` + vip6 + `/64 dev eth0 }
}
`

// TestOtherMachineLater: keepalived starts on a machine without Murakumo, and takes the virtual IPs that a host holds. That host
// warns, keeps them and announces them again, so clients return to it. When keepalived stops, the host reports that.
func TestOtherMachineLater(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	l.intruder = true
	one := all[0]
	other := l.addHost(t, "other", "10.0.0.30", "backup", "")
	for _, h := range all {
		h.edit(t, "vip: "+vip+"/24", "vip: ["+vip+"/24, "+vip6+"/64 eth0]")
		h.startWeb(t)
		h.startDaemon(t)
	}
	wantAddresses(t, "the first host has the addresses", one, all, vip, vip6)

	conf, pid := filepath.Join(other.dir, "keepalived.conf"), filepath.Join(other.dir, "pid")
	write(t, conf, keepalivedConf, 0o600)
	began := one.mark()
	keepalived := start(t, l.life, "keepalived", filepath.Join(other.dir, "keepalived.out"),
		in(other.ns, "keepalived", "--dont-fork", "--log-console", "--vrrp", "--use-file", conf, "--pid", pid, "--vrrp_pid", pid+"-vrrp"))
	wait(t, one.name+" warns of both addresses", 30*time.Second, func() string {
		lines := slices.DeleteFunc(one.lines(began.log), func(l string) bool { return !hasMessage(l, contested) })
		if len(lines) != 2 {
			return fmt.Sprintf("%d warnings: %q", len(lines), lines)
		}
		return ""
	})
	wantAddresses(t, "the first host keeps the addresses", one, all, vip, vip6)
	all[1].says(t, "problem: clients of web on "+one.name+" may reach another machine", "-L")
	all[1].says(t, "CLIENTS MAY REACH ANOTHER MACHINE", "--why", "web")

	if err := keepalived.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Error(err)
	}
	one.waitLog(t, began, "the other machine does not have the virtual IP any more", time.Minute)
	if all[1].logged(mark{}, contested) >= 0 {
		t.Error("the standby warns, too")
	}
	all[1].says(t, one.name+" may reach another machine, which has "+vip+", too: its MAC address is ", "--why", "web", "--since", "1h", "--story")
}

// TestOtherMachineWithHostAddress: a machine without Murakumo takes the address of a host, and announces it all the time. That host and the
// others name it.
func TestOtherMachineWithHostAddress(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 3, "web", "check: tcp_check "+vipPort, "")
	one := all[0]
	other := l.addHost(t, "other", "10.0.0.30", "backup", "")
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	wantAddresses(t, "the first host has the virtual IP", one, all, vip)
	run(t, "ip", "-n", other.ns, "addr", "add", one.addr+"/32", "dev", "eth0")
	want := "two machines have " + one.addr + ", the address of " + one.name
	for _, h := range all {
		for command, want := range map[string]string{"-L": "problem: " + want, "--doctor": want, "--why=web": want} {
			wait(t, h.name+": mrkmctl "+command+" names the other machine", time.Minute, func() string {
				run(t, "ip", "-n", other.ns, "neigh", "flush", "dev", "eth0")
				announce(t, other.ns, one.addr)
				return contains(h.mrkmctl(t, command), want)
			})
		}
	}
}

// TestStaleNeighbour: the machine of the clients keeps its ARP entry after a move, as some routers do.
func TestStaleNeighbour(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	one, two := all[0], all[1]
	const oldMAC, routerMAC = "02:00:00:00:00:11", "02:00:00:00:00:99"
	router := l.plug(t, "router", "10.0.0.30")
	run(t, "ip", "-n", router, "link", "set", "eth0", "address", routerMAC)
	run(t, "ip", "-n", one.ns, "link", "set", "eth0", "address", oldMAC)
	run(t, "ip", "netns", "exec", one.ns, "sh", "-c", "echo 0 > /proc/sys/net/ipv4/ip_forward") // a namespace inherits that
	run(t, "ip", "-n", router, "neigh", "replace", vip, "lladdr", oldMAC, "dev", "eth0", "nud", "permanent")
	c := newClient(t, router)
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	c.wantAnswer(t, "the first start", one, 5*time.Second)
	two.tableShows(t, "Standby")

	one.mrkmctl(t, "move", "web", two.name)
	two.says(t, "web is degraded … clients of web still go to "+one.name+" … "+routerMAC, "status")
	if got := ask(t.Context(), router, net.JoinHostPort(vip, vipPort)); got != "" {
		t.Errorf("the report says that clients get lost, and %s serves them", got)
	}

	run(t, "ip", "-n", router, "neigh", "del", vip, "dev", "eth0")
	c.wantAnswer(t, "the entry is cleared", two, time.Minute)
	two.says(t, "web was degraded for", "why", "web", "--since", "1h")
}

// TestMistypedVIP: a reload gives the service another address on all hosts, and its clients stay at the former one.
func TestMistypedVIP(t *testing.T) {
	parallel(t)
	l, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	const mistyped, activeMAC = "10.0.0.110", "02:00:00:00:00:11"
	client := l.plug(t, "client", "10.0.0.30")
	run(t, "ip", "-n", all[0].ns, "link", "set", "eth0", "address", activeMAC)
	run(t, "ip", "netns", "exec", all[0].ns, "sh", "-c", "echo 0 > /proc/sys/net/ipv4/ip_forward")
	run(t, "ip", "-n", client, "neigh", "replace", vip, "lladdr", activeMAC, "dev", "eth0", "nud", "permanent") // however slow the test is
	c := newClient(t, client)
	for _, h := range all {
		h.startWeb(t)
		h.startDaemon(t)
	}
	c.wantAnswer(t, "the first start", all[0], time.Minute)
	all[1].tableShows(t, "Standby")
	change := func(from, to string) {
		for _, h := range all {
			h.editFile(t, func(file string) string { return strings.ReplaceAll(file, from, to) })
		}
	}

	change(vip, mistyped)
	all[1].says(t, "web is degraded … clients have used "+vip+" since a reload took it from web", "status")
	all[1].says(t, "web is degraded", "why", "web", "--since", "1h")
	change(mistyped, vip)
	c.wantAnswer(t, "the address is back", all[0], time.Minute)
	all[1].says(t, "web was degraded for", "why", "web", "--since", "1h")
}
