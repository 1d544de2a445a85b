package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/config/tree"
)

// scheduler is what a scheduler of IPVS becomes.
type scheduler struct {
	algorithm string
	weighted  bool
}

var schedulers = map[string]scheduler{
	"rr": {"round_robin", false}, "wrr": {"round_robin", true}, "lc": {"least_conn", false}, "wlc": {"least_conn", true},
	"sed": {"least_conn", true}, "nq": {"least_conn", true}, "sh": {"source", true}, "mh": {"source", true},
}

// withoutIt is the way out for a virtual server that has no equivalent.
const withoutIt = "remove this virtual_server, or keep keepalived on these hosts"

// balancer writes the virtual servers as listeners of the load balancer.
func (t *translator) balancer(w *writer, servers []*Statement) {
	written := map[string]bool{}
	for _, s := range servers {
		addresses := t.addresses(s)
		if addresses == nil {
			continue
		}
		l := t.listener(s)
		if l == nil {
			s.explained = true
			continue
		}
		for _, listen := range addresses {
			if written[l.name(listen)] {
				t.advise(s, "%v is there already: the second one is left out", listen)
				continue
			}
			if len(written) == 0 {
				w.WriteString("proxy:\n")
			}
			written[l.name(listen)] = true
			t.checkPort(s, l, listen)
			l.write(w, listen)
			t.writeManner(w, "    ", false, l.check)
		}
	}
}

// addresses returns where the clients of a virtual server connect, nil if it is not translated.
func (t *translator) addresses(s *Statement) (all []netip.AddrPort) {
	add := func(s *Statement, words ...string) {
		if listen, ok := endpoint(words, ""); ok {
			all = append(all, listen)
		} else {
			t.refuse(s, "is not translated, because a listener needs one address and one port: write a virtual_server for each, or keep keepalived on these hosts")
		}
	}
	if s.arg(1) != "group" {
		add(s, s.arg(1), s.arg(2))
		return all
	}
	for _, a := range t.definition("virtual_server_group", s.arg(2)).block() {
		if !a.hasBlock {
			add(a, a.arg(0), a.arg(1))
		}
	}
	if all == nil {
		t.leave(s, "has no address in a virtual_server_group %s, so it is left out", s.peek(2))
	}
	return all
}

// isHere reports whether an address is one of this host, now or as the active host.
func (t *translator) isHere(a netip.Addr) bool {
	return a == t.Address || a.IsLoopback() || t.host.Own(a) || slices.Contains(t.VIPs, a)
}

// checkPort blocks a listener whose port another program needs. IPVS takes the packets before they
// reach a socket, so with keepalived both can have it.
func (t *translator) checkPort(s *Statement, l *listener, listen netip.AddrPort) {
	taken := t.host.Taken(listen, l.udp)
	for _, b := range l.backends {
		if b.at.Port() != listen.Port() || !t.isHere(b.at.Addr()) {
			continue
		}
		// Both fit if the server is seen to listen at its own address, and only there.
		if fits := !taken && b.at != listen && t.host.Taken(b.at, l.udp); !fits {
			t.block(b.Statement, "this server and the load balancer would both need port %d of this host: let it listen only at %v, or give it another port. If the active host can serve all clients, remove the virtual_server", listen.Port(), b.at.Addr())
			return
		}
		l.shares = true
	}
	if taken {
		t.block(s, "another program has port %d of this host, which the load balancer needs: let it listen only on the host's own address (ss -tulpn names it)", listen.Port())
	}
}

// ownService reports whether a virtual server leads only to this host, as in many files for databases, where notify_down stops
// keepalived. Clients need no load balancer then: the check of the server becomes one of the alias with its address.
func (t *translator) ownService(s *Statement, aliases []*alias) bool {
	at, ok := endpoint(s.Words[1:], "")
	servers := s.all("real_server")
	if !ok || len(servers) != 1 || s.find("sorry_server") != nil {
		return false
	}
	own, ok := endpoint(servers[0].Words[1:], s.peek(2))
	n := slices.IndexFunc(aliases, func(a *alias) bool { return slices.Contains(a.addresses(), at.Addr()) })
	if !ok || n < 0 || own.Port() != at.Port() || !t.isHere(own.Addr()) {
		return false
	}
	r := backend{Statement: servers[0], at: own}
	s.arg(1)
	s.arg(2)
	r.from(1)
	udp := strings.EqualFold(s.find("protocol").peek(1), "UDP")
	if t.host.Taken(own, udp) && !t.host.Taken(at, udp) { // IPVS rewrites the address
		t.block(servers[0], "this server listens only at %v, and clients come to %v: let it listen at all addresses", own.Addr(), at.Addr())
	}
	c := t.serverCheck(s, r, false)
	if c.text == "" && !udp {
		c.text = fmt.Sprintf("tcp_check %d", at.Port())
	}
	if down := r.find("notify_down"); t.stopsKeepalived(down) {
		down.from(1) // the check does its job
	}
	for _, b := range append(s.all("lb_algo", "lvs_sched", "lb_kind", "lvs_method", "protocol", "persistence_timeout"), r.all("weight")...) {
		b.explained = true // the remark below is about them
	}
	if c.text == "" {
		t.advise(s, "leads only to this host, so it is left out. The alias has no check of this server")
		return true
	}
	aliases[n].addCheck(c)
	t.advise(s, "leads only to this host, so it is left out. Its check is that of the alias: if it fails, the address moves")
	return true
}

// endpoint returns an address with its port.
func endpoint(words []string, port string) (netip.AddrPort, bool) {
	if len(words) > 1 {
		port = words[1]
	}
	if len(words) == 0 {
		return netip.AddrPort{}, false
	}
	a, err := netip.ParseAddr(words[0])
	a = a.WithZone("")
	n, err2 := strconv.ParseUint(port, 10, 16)
	return netip.AddrPortFrom(a, uint16(n)), err == nil && err2 == nil && n > 0
}

// listener is what a virtual_server becomes.
type listener struct {
	scheduler
	udp      bool
	shares   bool // its port with a server that was seen to listen only at its own address
	backends []backend
	idle     float64 // in seconds; 0: the default
	check    check
}

// backend is a real_server, or a sorry_server.
type backend struct {
	*Statement
	at     netip.AddrPort
	weight int
	varies bool // the other servers have other ports
}

func (b backend) isBackup() bool { return b.Words[0] == "sorry_server" }

// String returns the entry of backends.
func (b backend) String() string {
	switch {
	case b.isBackup():
		return fmt.Sprintf("{address: %q, backup: true}", b.at)
	case b.weight != 1:
		return fmt.Sprintf("{address: %q, weight: %d}", b.at, b.weight)
	}
	return strconv.Quote(b.at.String())
}

// listener returns nil if the virtual server cannot be translated. A remark says why.
func (t *translator) listener(s *Statement) *listener {
	l := &listener{scheduler: t.scheduler(s)}
	switch protocol := s.find("protocol"); strings.ToUpper(protocol.arg(1)) {
	case "UDP":
		l.udp = true
	case "TCP", "":
	default:
		t.block(protocol, "the load balancer has only TCP and UDP: %s", withoutIt)
		return nil
	}
	if !t.backends(s, l) {
		return nil
	}
	if l.udp {
		t.advise(s, "the servers see this host as the client now")
	} else {
		t.advise(s, "the servers see this host as the client now. With send-proxy: v2 in proxy, those that support it get the address of the client")
	}
	t.idleTimeout(s, l)
	t.listenerCheck(s, l)
	for _, in := range append(s.all("real_server"), s) {
		for _, down := range in.all("notify_down", "quorum_down") {
			if t.stopsKeepalived(down) {
				t.refuse(down, "stops keepalived, and is not called any more: %s", byCheck)
			}
		}
	}
	return l
}

// scheduler returns how a virtual server chooses a real one.
func (t *translator) scheduler(s *Statement) scheduler {
	given := s.find("lb_algo", "lvs_sched")
	chosen, ok := schedulers[cmp.Or(given.arg(1), "wlc")]
	if !ok {
		chosen = schedulers["wrr"]
		t.advise(given, "%s has no equivalent, and the servers take turns now: see algorithm and backup in proxy", given.peek(1))
	}
	if p := s.find("persistence_timeout"); p != nil {
		chosen.algorithm = "source"
		t.leave(p, "is algorithm: source now, with which a client keeps its server while the healthy servers stay the same")
	}
	return chosen
}

// backends adds the servers of a virtual server, and reports whether they can be translated.
func (t *translator) backends(s *Statement, l *listener) bool {
	general := s.find("lb_kind", "lvs_method")
	for _, r := range append(s.all("real_server"), s.all("sorry_server")...) {
		b := backend{Statement: r, weight: 1}
		method := r.find("lvs_method")
		if b.isBackup() {
			method = s.find("sorry_server_lvs_method")
		}
		if method = cmp.Or(method, general); method != nil && !strings.EqualFold(method.arg(1), "NAT") {
			t.block(method, "%s has no equivalent: here, responses come back through this host, and the servers listen on their own addresses. If that is enough, write NAT. Otherwise %s", method.peek(1), withoutIt)
			return false
		}
		var ok bool
		if b.at, ok = endpoint([]string{r.arg(1)}, cmp.Or(r.arg(2), s.peek(2))); !ok {
			if !r.explained {
				t.refuse(r, "needs an address and a port")
			}
			continue
		}
		if slices.ContainsFunc(l.backends, func(other backend) bool { return other.at == b.at }) {
			t.leave(r, "is there already: the second one is left out")
			continue
		}
		if weight := inherited("weight", r, s); weight != nil && !b.isBackup() {
			if b.weight = int(t.number(weight, 1, bounds{0, 65535})); !l.weighted && b.weight > 1 {
				b.weight = 1
				t.advise(weight, "has no effect with this lb_algo, as in keepalived, so it is left out")
			}
		}
		l.backends = append(l.backends, b)
	}
	if len(l.backends) == 0 {
		t.advise(s, "has no real_server, so it is left out")
	}
	return len(l.backends) > 0
}

// onePacket is how many seconds a UDP client keeps its server in place of ops. The response has to come within it.
const onePacket = 5

// idleTimeout sets how long a connection may be silent.
func (t *translator) idleTimeout(s *Statement, l *listener) {
	timeouts, protocol := t.global.find("lvs_timeouts"), "tcp"
	if l.udp {
		protocol = "udp"
	}
	if text := timeouts.value(protocol); text != "" {
		l.idle = t.parseNumber(timeouts, text, 0, bounds{0, 7 * 24 * 3600})
	}
	if ops := s.find("ops"); ops != nil && l.udp {
		l.idle = min(cmp.Or(l.idle, onePacket), onePacket)
		t.leave(ops, "has no equivalent: a client's port keeps its server until it is silent for idle-timeout, which is %v s now", l.idle)
	}
}

// name returns the name of the listener.
func (l *listener) name(listen netip.AddrPort) string {
	name := strings.Trim(strings.NewReplacer(":", "-", "[", "", "]", "", "%", "-").Replace(listen.String()), "-")
	if l.udp {
		name += "-udp"
	}
	return name
}

func (l *listener) write(w *writer, listen netip.AddrPort) {
	const pad = "    "
	w.field("  ", l.name(listen), &tree.Node{Kind: tree.Null}, "")
	if l.udp {
		w.field(pad, "network", tree.PlainText("udp"), "")
	}
	w.field(pad, "listen", tree.PlainText(listen.String()), "")
	if l.shares {
		w.field(pad, "share-port", tree.PlainText("true"), "")
	}
	w.WriteString(pad + "backends:\n")
	for _, b := range l.backends {
		w.WriteString(pad + "  - " + b.String() + "\n")
	}
	if l.algorithm != "round_robin" {
		w.field(pad, "algorithm", tree.PlainText(l.algorithm), "")
	}
	w.field(pad, "idle-timeout", seconds(l.idle, 0), "")
	if c := l.check; c.text != "" {
		w.field(pad, "check", tree.PlainText(c.text), "")
		w.field(pad, "check-interval", seconds(c.interval, 5), "")
		w.field(pad, "check-timeout", seconds(c.timeout, 5), "")
	}
}
