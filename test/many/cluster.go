package main

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"murakumo/test/lab"
)

// patience is how long the addresses may take to arrive.
const patience = time.Minute

// cluster is the hosts of one case.
type cluster struct {
	*lab.Lab
	load
	contender contender
	hosts     []*host
}

type host struct {
	*lab.Host
	agent *os.Process // moves the addresses; nil: it is stopped
}

func newCluster(l *lab.Lab, load load, contender contender) *cluster {
	c, hosts := &cluster{Lab: l, load: load, contender: contender}, 2
	if load.exclusive {
		hosts = 3
	}
	for i := range hosts {
		h := &host{Host: l.Plug(fmt.Sprintf("host-%c", 'a'+i), fmt.Sprintf("10.77.0.%d/16", i+1))}
		c.hosts = append(c.hosts, h)
		if load.checked {
			self, err := os.Executable()
			lab.Must(err)
			h.Start(self, "serve", strconv.Itoa(load.aliases))
		}
	}
	return c
}

// settle starts the programs that do not run. It returns the host with most addresses, once each
// address has been on one host for long enough that its first announcements are over.
func (c *cluster) settle() (active *host) {
	for i, h := range c.hosts {
		if h.agent == nil {
			h.agent = h.Start(c.contender(c.load, h.Host, i == 0)...)
		}
	}
	var before []int
	for since, deadline := time.Now(), time.Now().Add(patience); time.Since(since) < 6*time.Second; time.Sleep(500 * time.Millisecond) {
		counts, sum := make([]int, len(c.hosts)), 0
		for i, h := range c.hosts {
			counts[i] = len(h.held())
			sum += counts[i]
		}
		if sum != c.aliases || !slices.Equal(counts, before) {
			since, before = time.Now(), counts
		}
		if time.Now().After(deadline) {
			log := c.Log()
			panic(fmt.Sprintf("the hosts have %v of %d addresses:\n%s", counts, c.aliases, log[max(0, len(log)-8000):]))
		}
	}
	return c.hosts[slices.Index(before, slices.Max(before))]
}

// held returns the virtual IPs of the host.
func (h *host) held() map[netip.Addr]bool {
	all := map[netip.Addr]bool{}
	for _, word := range strings.Fields(h.IP("-brief", "-4", "address", "show", "eth0")) {
		if p, err := netip.ParsePrefix(word); err == nil && isVIP(p.Addr()) {
			all[p.Addr()] = true
		}
	}
	return all
}

// moves has when each address first left a host, and when it first came to a host.
type moves struct {
	mu         sync.Mutex
	left, came map[netip.Addr]time.Time
}

// watch notes the moves while f runs. Each report of the kernel costs the programs some CPU.
func (c *cluster) watch(f func(*moves)) (left, came map[netip.Addr]time.Time) {
	m, done := &moves{left: map[netip.Addr]time.Time{}, came: map[netip.Addr]time.Time{}}, make(chan struct{})
	defer close(done)
	for _, h := range c.hosts {
		had := h.held()
		h.Watch(done, func(ip netip.Addr, has bool) {
			m.mu.Lock()
			defer m.mu.Unlock()
			times := m.left
			if has {
				times = m.came
			}
			if isVIP(ip) && has != had[ip] && times[ip].IsZero() {
				times[ip] = time.Now()
			}
		})
	}
	f(m)
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.left), maps.Clone(m.came)
}

// await waits until a number of addresses has come to other hosts, and returns how long that took.
func (m *moves) await(n int, start time.Time) string {
	for ; time.Since(start) < patience; time.Sleep(100 * time.Millisecond) {
		m.mu.Lock()
		times := slices.Collect(maps.Values(m.came))
		m.mu.Unlock()
		if len(times) >= n {
			return seconds(slices.MaxFunc(times, time.Time.Compare).Sub(start))
		}
	}
	return "never"
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }
