package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// mixedAlias is an alias with one active host.
type mixedAlias struct {
	name, address              string // without an address, only its name leads to the active host
	candidates                 []int  // the numbers of its hosts; the first one is the master
	exclusive, checked, hooked bool
}

// soloAlias has no address.
const soloAlias = "solo"

var mixedAliases = []mixedAlias{
	{name: "plain", address: "10.0.0.101", candidates: []int{1, 2, 3, 4}},
	{name: "checked", address: "10.0.0.102", candidates: []int{2, 1, 3}, checked: true},
	{name: "hooked", address: "10.0.0.103", candidates: []int{3, 1, 2, 4}, checked: true, hooked: true},
	{name: "pair", address: "10.0.0.104", candidates: []int{4, 2}, hooked: true},
	{name: "x-plain", address: "10.0.0.105", candidates: []int{1, 2, 3, 4}, exclusive: true},
	{name: "x-checked", address: "10.0.0.106", candidates: []int{2, 3, 4}, exclusive: true, checked: true},
	{name: "x-hooked", address: "10.0.0.107", candidates: []int{3, 1, 2, 4}, exclusive: true, checked: true, hooked: true},
	{name: "x-pair", address: "10.0.0.108", candidates: []int{4, 1}, exclusive: true},
	{name: soloAlias, candidates: []int{2, 1, 3, 4}, checked: true, hooked: true},
}

// The ports of each host: its backend, and its listeners for solo and for www, which is on all hosts.
const (
	mixedBackendPort = "8080"
	soloListenerPort = "7001"
	wwwListenerPort  = "7002"
)

// mixedCluster is the cluster of TestRandomFaults, with all that watches it.
type mixedCluster struct {
	*lab
	hosts   []*mixedHost
	clients []*mixedClient
	probes  []*clientProbe
	kernels *addressWatch
	stalls  *stallWatch
	status  *statusWatch

	standstills *standstillWatch

	patching sync.Mutex
	patches  map[string]patch // by machine
}

// mixedHost is one of its hosts. Only one fault at a time changes it.
type mixedHost struct {
	*host
	number    int
	backend   net.Listener
	edition   int    // of its file; each has another name and listener
	unlisted  string // an alias that its file lacks
	unreached int    // see takeUnreachedMoves
}

// newMixedCluster starts four hosts, of which three vote, and two clients.
func newMixedCluster(t *testing.T) *mixedCluster {
	c := &mixedCluster{lab: newLab(t), patches: map[string]patch{}}
	c.stalls = watchStalls(t, c.bridge)
	run(t, "ip", "-n", c.bridge, "link", "add", "br1", "up", "type", "bridge") // the other side of a partition
	for number := 1; number <= 4; number++ {
		h := &mixedHost{host: c.addHost(t, fmt.Sprintf("h%d", number), fmt.Sprintf("10.0.0.1%d", number), "", binaries(t)), number: number}
		write(t, h.hookPath(), fmt.Sprintf("#!/bin/sh\ntest $3 = active && test -e %s && exit 1\necho $2 $3 >>%s\n", h.brokenPath(), h.recordPath()), 0o755)
		h.writeFile(t)
		h.startBackend(t)
		c.hosts = append(c.hosts, h)
	}
	c.kernels = watchAddresses(t, c.lab)
	c.startClients(t)
	for _, h := range c.hosts {
		h.startDaemon(t)
	}
	c.status = watchStatus(t, c.lab.hosts)
	c.standstills = watchStandstills(t, c.hosts)
	return c
}

func (c *mixedCluster) hostNamed(name string) *mixedHost {
	return c.hosts[slices.IndexFunc(c.hosts, func(h *mixedHost) bool { return h.name == name })]
}

func (h *mixedHost) hookPath() string { return filepath.Join(h.dir, "hook") }

// brokenPath returns the file that makes on-activate fail.
func (h *mixedHost) brokenPath() string { return filepath.Join(h.dir, "broken") }

// editionName returns the name that only this edition of the file has.
func (h *mixedHost) editionName(edition int) string {
	return fmt.Sprintf("%s-edition-%d", h.name, edition)
}

// editionListener returns the address of the listener that comes with the present edition of the file.
func (h *mixedHost) editionListener() string { return fmt.Sprintf("%s:%d", h.addr, 7100+h.edition%100) }

func (h *mixedHost) checkInterval() time.Duration {
	return []time.Duration{time.Second, time.Second / 2, 2 * time.Second}[h.edition%3]
}

func (h *mixedHost) writeFile(t *testing.T) {
	check := fmt.Sprintf("check: tcp_check %s, interval: %v", mixedBackendPort, h.checkInterval().Seconds())
	text := fmt.Sprintf(`auth-key: a key for this test
host: %[1]s, %[2]s
initial-nodes: 10.0.0.11, 10.0.0.12
domain: lab.internal
domain-owned: true
socket: %[3]s
working-dir: %[4]s
log-path: %[5]s
arbiter: {voters: [10.0.0.11, 10.0.0.12, 10.0.0.13]}
proxy:
  to-solo: {listen: '%[1]s:%[7]s', to: 'solo:%[6]s', on-inactive: cut}
  to-www: {listen: '%[1]s:%[8]s', to: 'www:%[6]s'}
  to-%[9]s: {listen: '%[10]s', to: 'www:%[6]s'}
alias:
  - %[9]s
  - {name: www, %[11]s}
`, h.addr, h.name, h.socket(), h.dir, h.logPath(), mixedBackendPort, soloListenerPort, wwwListenerPort, h.editionName(h.edition), h.editionListener(), check)
	for _, a := range mixedAliases {
		if !slices.Contains(a.candidates, h.number) || a.name == h.unlisted {
			continue
		}
		text += "  - {name: " + a.name +
			either(a.address != "", ", vip: "+a.address+"/24") +
			either(a.address == "", ", dns: active") +
			either(a.candidates[0] != h.number, ", priority: backup") +
			either(a.exclusive, ", exclusive: true") +
			either(a.checked, ", "+check) +
			either(a.address != "", ", client-check: tcp_check "+mixedBackendPort) +
			either(a.hooked, ", on-activate: "+h.hookPath()+", on-inactivate: "+h.hookPath()) + "}\n"
	}
	write(t, filepath.Join(h.dir, "murakumo.yml"), text, 0o600)
}

// startBackend starts a service that sends the name of its host. Closing h.backend ends it.
func (h *mixedHost) startBackend(t *testing.T) {
	h.backend = listenIn(t, h.ns, ":"+mixedBackendPort)
	go sendName(h.backend, h.name)
}

// sendName sends a name to each client until the listener is closed.
func sendName(l net.Listener, name string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		fmt.Fprint(conn, name)
		conn.Close()
	}
}

// activeByHooks returns the hosts whose last successful hook for an alias was on-activate.
func (c *mixedCluster) activeByHooks(alias string) (names []string) {
	for _, h := range c.hosts {
		records, _ := os.ReadFile(h.recordPath()) // no hook has run yet
		text := "\n" + string(records)
		if strings.LastIndex(text, "\n"+alias+" active") > strings.LastIndex(text, "\n"+alias+" inactive") {
			names = append(names, h.name)
		}
	}
	return names
}

// endedDaemon describes a daemon that has ended or reported a race, or returns "".
func (c *mixedCluster) endedDaemon() string {
	for _, h := range c.hosts {
		out, _ := os.ReadFile(h.outPath()) // start has created it
		if !h.daemon.alive() {
			return fmt.Sprintf("the daemon of %s has ended by itself: %v\n%s", h.name, h.daemon.err, out)
		}
		if strings.Contains(string(out), "DATA RACE") {
			return fmt.Sprintf("the daemon of %s reports a race:\n%s", h.name, out)
		}
	}
	return ""
}

// keepLogs copies the files of a failed cluster to bin, because other directories end with the sandbox.
func (c *mixedCluster) keepLogs(t *testing.T, seed uint64) {
	if !t.Failed() && !*dump {
		return
	}
	must(t, os.MkdirAll(filepath.Join(top(t), "bin"), 0o755))
	dir, err := os.MkdirTemp(filepath.Join(top(t), "bin"), fmt.Sprintf("random-%d-", seed))
	must(t, err)
	for _, h := range c.hosts {
		write(t, filepath.Join(h.dir, "why.txt"), h.mrkmctl(t, "why")+h.mrkmctl(t, "why", "--since", "24h", "--story"), 0o644)
		run(t, "cp", "-a", "--", h.dir, dir)
	}
	t.Log("the logs are in", dir)
}

// stallWatch measures for how long this machine delays the test. It makes the request of a client, to a backend that no fault
// touches. A mere timer would be too punctual: a request needs the CPU several times.
type stallWatch struct{ longest, recent atomic.Int64 }

func watchStalls(t *testing.T, ns string) *stallWatch {
	const address = "127.0.0.1:" + mixedBackendPort
	go sendName(listenIn(t, ns, address), "ok")
	w := &stallWatch{}
	control := &mixedClient{ns: ns, patience: func() time.Duration { return time.Minute }}
	last := time.Now()
	repeatEvery(t, poll, func() {
		control.fetch(t.Context(), address) // only its duration counts
		now := time.Now()
		stall := int64(now.Sub(last) - poll)
		w.longest.Store(max(stall, w.longest.Load()))
		w.recent.Store(max(stall, w.recent.Load()*98/100))
		last = now
	})
	return w
}

// patience returns how long a client waits for a response: longer while this machine is slow.
func (w *stallWatch) patience() time.Duration { return probeTimeout + 4*time.Duration(w.recent.Load()) }

// take returns the longest stall since the last call.
func (w *stallWatch) take() time.Duration { return time.Duration(w.longest.Swap(0)) }

// repeatEvery calls f with pauses, in a goroutine that ends with the test.
func repeatEvery(t *testing.T, pause time.Duration, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; t.Context().Err() == nil; time.Sleep(pause) {
			f()
		}
	}()
	t.Cleanup(func() { <-done })
}
