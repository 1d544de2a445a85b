package e2e

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/testkit/needs"
)

// night is a cluster in which incidents happen. Three hosts have three services each, and two others vote. The services and
// the DNS server for other names are part of the test, so that they can fail in any way.
type night struct {
	*lab
	services map[string]net.Listener // by host and alias
	delay    atomic.Int64            // of the DNS server
	valid    func(net.Conn)
	expired  func(net.Conn)
}

var nightPorts = map[string]string{"web": "8080", "ledger": "8081", "shop": "8443"}

const nightFile = `
http-address: %[1]s:9153
gossip-node-lifetime: 3
resolver: ` + resolverAddr + `
alias:
  - {name: web, priority: %[2]s, vip: 10.0.0.100/24, check: "tcp_match 8080, 'PING', 'PONG'", interval: 0.5}
  - {name: ledger, priority: %[2]s, vip: 10.0.0.101/24, exclusive: true, check: tcp_check 8081, interval: 0.5, on-activate: %[3]s, activate-timeout: 1}
  - {name: shop, priority: %[2]s, vip: 10.0.0.102/24, check: tls_check 8443, interval: 0.5}
`

func newNight(t *testing.T) *night {
	t.Helper()
	n := &night{lab: newLab(t), services: map[string]net.Listener{}}
	n.valid, n.expired = secured(t, time.Now().Add(time.Hour)), secured(t, time.Now().Add(-time.Hour))
	n.startUpstream(t)
	var files []string
	for i, priority := range []string{"master", "secondary", "backup"} {
		write(t, n.hookPath(i), "#!/bin/sh\n", 0o755)
		files = append(files, fmt.Sprintf(nightFile, fmt.Sprintf("10.0.0.1%d", i+1), priority, n.hookPath(i)))
	}
	n.exclusiveHosts(t, []int{1, 4, 5}, append(files, "gossip-node-lifetime: 3", "gossip-node-lifetime: 3")...)
	for i := range 3 {
		for alias := range nightPorts {
			n.serve(i, alias, n.usual(alias))
		}
	}
	n.healthy(t)
	return n
}

// usual returns how a service answers when it works.
func (n *night) usual(alias string) func(net.Conn) {
	if alias == "shop" {
		return n.valid
	}
	return says("PONG")
}

// serve replaces the service of a host by one that answers like this, or by nothing, until heal is called.
func (n *night) serve(number int, alias string, answer func(net.Conn)) (heal func()) {
	h := n.hosts[number]
	if l := n.services[h.name+alias]; l != nil {
		l.Close()
	}
	if answer != nil {
		l := listenIn(n.life, h.ns, ":"+nightPorts[alias])
		n.services[h.name+alias] = l
		go func() {
			for {
				conn, err := l.Accept()
				if err != nil {
					return
				}
				go answer(conn)
			}
		}()
	}
	return func() { n.serve(number, alias, n.usual(alias)) }
}

// says returns a service that answers each request with a text.
func says(text string) func(net.Conn) {
	return func(c net.Conn) {
		defer c.Close()
		if _, err := c.Read(make([]byte, 100)); err == nil {
			io.WriteString(c, text)
		}
	}
}

// hangs is a service that accepts connections, and says nothing.
func hangs(c net.Conn) {
	defer c.Close()
	io.Copy(io.Discard, c)
}

// secured returns a service with a certificate.
func secured(t *testing.T, until time.Time) func(net.Conn) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: until.Add(-24 * time.Hour), NotAfter: until}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
	return func(c net.Conn) {
		defer c.Close()
		if tls.Server(c, config).Handshake() == nil {
			io.Copy(io.Discard, c)
		}
	}
}

// startUpstream starts the DNS server for other names.
func (n *night) startUpstream(t *testing.T) {
	server := listenUDPIn(t, n.bridge, resolverAddr+":53")
	go func() {
		for {
			packet := make([]byte, 1500)
			size, from, err := server.ReadFrom(packet)
			if err != nil {
				return
			}
			binary.BigEndian.PutUint16(packet[2:], 0x8183) // there is no such name
			time.AfterFunc(time.Duration(n.delay.Load()), func() { server.WriteTo(packet[:size], from) })
		}
	}()
}

// upstreamDelay makes the DNS server for other names slow, and starts clients that use it until the test ends.
func (n *night) upstreamDelay(t *testing.T, d time.Duration) (heal func()) {
	n.delay.Store(int64(d))
	ctx := t.Context()
	for _, h := range n.hosts[:3] {
		go func() { // a client
			for i := 0; ctx.Err() == nil; i++ {
				if c, err := dialIn(h.ns)(ctx, "udp", "127.0.0.1:53"); err == nil {
					c.Write([]byte("\x00\x01\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x03" + fmt.Sprintf("%03d", i%1000) + "\x07example\x00\x00\x01\x00\x01"))
					c.Close()
				}
				time.Sleep(300 * time.Millisecond)
			}
		}()
	}
	return func() { n.delay.Store(0) }
}

func (n *night) hookPath(number int) string {
	return filepath.Join(n.dir, fmt.Sprintf("hook-%d", number))
}

// hooks ends ledger on the first host, and the hook of the others, which are to take over, does something else.
func (n *night) hooks(t *testing.T, script string) (heal func()) {
	for i := range 2 {
		write(t, n.hookPath(i+1), "#!/bin/sh\n"+script+"\n", 0o755)
	}
	return all(n.serve(0, "ledger", nil), func() {
		for i, h := range n.hosts[1:3] { // as mrkmctl why advises
			write(t, n.hookPath(i+1), "#!/bin/sh\n", 0o755)
			h.mrkmctl(t, "--run-hook", "ledger")
		}
	})
}

// flap makes a service fail on each host that takes it over, three times.
func (n *night) flap(t *testing.T, alias string) {
	active := func() int {
		s, err := n.hosts[2].look()
		if err != nil {
			return -1
		}
		i := slices.IndexFunc(s.Services, func(s seenService) bool { return s.Name == alias })
		return slices.IndexFunc(s.Services[i].Nodes, func(n seenNode) bool { return n.State == "active" && !n.Unhealthy })
	}
	for range 3 {
		from := active()
		heal := n.serve(from, alias, nil)
		wait(t, alias+" moves", settle, func() string {
			if now := active(); now < 0 || now == from {
				return fmt.Sprint("it is on ", now)
			}
			return ""
		})
		heal()
	}
}

// reload changes the file of a host, and reloads it.
func (n *night) reload(t *testing.T, number int, old, text string) (heal func()) {
	h := n.hosts[number]
	h.edit(t, old, text)
	h.daemon.cmd.Process.Signal(syscall.SIGHUP)
	return func() {
		h.edit(t, text, old)
		h.daemon.cmd.Process.Signal(syscall.SIGHUP)
	}
}

// firewall makes a host drop what arrives for the daemon. Rules of the routing do that, too, and need no other program.
func (n *night) firewall(t *testing.T, h *host) (heal func()) {
	rule := func(words string) { run(t, append([]string{"ip", "-n", h.ns, "rule"}, strings.Fields(words)...)...) }
	rule("add pref 10 lookup local")
	rule("add pref 5 iif eth0 ipproto udp dport 10870 blackhole")
	rule("add pref 5 iif eth0 ipproto tcp dport 10870 blackhole")
	rule("del pref 0")
	return func() {
		rule("add pref 0 lookup local")
		rule("del pref 5")
		rule("del pref 5")
		rule("del pref 10")
	}
}

// intrude gives the virtual IP of web to another machine, which begins to use it.
func (n *night) intrude(t *testing.T) (heal func()) {
	run(t, "ip", "-n", n.bridge, "addr", "add", vip+"/32", "dev", "br0")
	announce(t, n.bridge, vip)
	return func() { run(t, "ip", "-n", n.bridge, "addr", "del", vip+"/32", "dev", "br0") }
}

// fill makes the disk of a host full, as its daemon sees it: another one, without space, covers the folder of its state.
func (n *night) fill(t *testing.T, number int) (heal func()) {
	h := n.hosts[number]
	folder, pid := filepath.Join(h.dir, "lib/murakumo"), fmt.Sprint(h.daemon.cmd.Process.Pid)
	run(t, "nsenter", "-t", pid, "-m", "mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", folder)
	needs.Command("nsenter", "-t", pid, "-m", "dd", "if=/dev/zero", "of="+folder+"/core", "bs=64k", "count=20").Run() // it does not fit
	return func() {
		run(t, "nsenter", "-t", pid, "-m", "umount", "-l", folder)
		h.mrkmctl(t, "--doctor") // it disproves what it has measured, which the daemon does only after half a minute
	}
}

// seen is what the page of a host has.
type seen struct {
	Problems []doctor.Finding
	Services []seenService
	Hosts    []control.Member
}

type seenService struct {
	Name  string
	Down  bool
	Nodes []seenNode
}

type seenNode struct {
	Name, State string
	Unhealthy   bool
}

// look returns what the page of a host shows.
func (h *host) look() (s seen, err error) {
	client := http.Client{Transport: &http.Transport{DialContext: dialIn(h.ns), DisableKeepAlives: true}, Timeout: 5 * time.Second}
	response, err := client.Get("http://" + h.page() + "/events")
	if err != nil {
		return s, err
	}
	defer response.Body.Close()
	line, err := bufio.NewReader(response.Body).ReadString('\n')
	if err != nil {
		return s, err
	}
	return s, json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), &s)
}

// String returns what somebody reads at the top of the page, and on the cards of services that are down.
func (s seen) String() string {
	var b strings.Builder
	for _, p := range s.Problems {
		b.WriteString(p.Text + ". " + p.Remedy + "\n")
	}
	for _, service := range s.Services {
		if service.Down {
			fmt.Fprintf(&b, "%s is down\n", service.Name)
		}
	}
	return b.String()
}

// healthy waits until nobody has to do anything, and moves all services to the first host.
func (n *night) healthy(t *testing.T) {
	t.Helper()
	// Three incidents in a row can each cost the quorum. That is an intermittent fault until it has been quiet.
	wait(t, "all is well", problem.QuietTime+settle, func() string {
		for _, h := range n.hosts[:3] {
			s, err := h.look()
			if err != nil {
				return err.Error()
			}
			for _, p := range s.Problems {
				if p.Code == problem.TakeoverFailed.Code { // on a busy machine, a lease can end before its host is active
					for _, failed := range n.hosts[:3] {
						if failed.name == p.Host {
							failed.mrkmctl(t, "--run-hook", p.Alias) // as mrkmctl why advises
						}
					}
				}
				if p.Kind != problem.KindFlapping {
					return h.name + ": " + p.Text
				}
			}
			for _, service := range s.Services {
				if len(service.Nodes) != 3 {
					return h.name + " does not know all services"
				}
				for i, node := range service.Nodes {
					if want := []string{"active", "standby", "standby"}[i]; node.State != want {
						if h == n.hosts[0] {
							h.mrkmctl(t, "--move", service.Name, h.name)
						}
						return fmt.Sprintf("%s: %s on %s: %s", h.name, service.Name, node.Name, node.State)
					}
				}
			}
		}
		return ""
	})
}
