package main

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"murakumo/test/lab"
)

const (
	vip       = "10.77.0.100"
	secondVIP = "10.78.0.100"
	// never is the time of something that did not happen.
	never = time.Hour
)

// site is two hosts and a client.
type site struct {
	*lab.Lab
	fault
	contender contender
	hosts     [2]*host
	client    *lab.Host
	votes     bool // the client's host is a voter of the arbiter
}

// host runs the service and the program that moves the address.
type host struct {
	*lab.Host
	site           *site
	service, agent *os.Process

	mu      sync.Mutex
	changes []time.Time // when the address came, went, came, …
}

// build makes the hosts.
func (l *site) build() {
	l.client = l.Plug("client", "10.77.0.9/24")
	if l.networks {
		l.Bridge("br1")
		l.client.Cable("eth1", "client-2", "br1", "10.78.0.9/24")
	}
	for i, name := range []string{"host-a", "host-b"} {
		h := &host{site: l, Host: l.Plug(name, fmt.Sprintf("10.77.0.%d/24", i+1))}
		l.hosts[i] = h
		if l.networks {
			h.Cable("eth1", name+"-2", "br1", fmt.Sprintf("10.78.0.%d/24", i+1))
		}
		h.Watch(nil, h.note)
	}
}

// isolate makes the switch drop what the hosts send to one another, or ends that.
func (l *site) isolate(onOff string) {
	for _, h := range l.hosts {
		lab.Run("bridge", "-n", l.Switch.NS, "link", "set", "dev", h.Name, "isolated", onOff)
	}
}

// serve starts the service, start the program that moves the address.
func (h *host) serve() { h.service = h.Start(self(), "serve") }

func (h *host) start() { h.agent = h.Start(h.site.contender(h)...) }

func self() string {
	path, err := os.Executable()
	lab.Must(err)
	return path
}

// note notes when the address comes and goes.
func (h *host) note(ip netip.Addr, has bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if ip.String() == vip && has != (len(h.changes)%2 == 1) {
		h.changes = append(h.changes, time.Now())
	}
}

// prefix returns the virtual IP as the host has it now, with its length.
func (h *host) prefix() string {
	words := strings.Fields(h.IP("-o", "address", "show", "to", vip))
	if len(words) < 4 {
		panic(h.Name + " lost the address before the fault:\n" + h.site.Log())
	}
	return words[3]
}

// holds reports whether the host has the address now.
func (h *host) holds() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.changes)%2 == 1
}

// trial causes one fault and returns the time without an answer, or with two holders,
// and how often the address moved.
func (l *site) trial() (time.Duration, int) {
	f := l.fault
	for _, h := range l.hosts {
		h.serve()
		h.start()
	}
	var active *host
	for since, deadline := time.Now(), time.Now().Add(30*time.Second); time.Since(since) < 2*time.Second; time.Sleep(10 * time.Millisecond) {
		a, b := l.hosts[0], l.hosts[1]
		if a.holds() == b.holds() || active != nil && !active.holds() {
			since, active = time.Now(), nil
		} else if active = a; b.holds() {
			active = b
		}
		if time.Now().After(deadline) {
			panic("no single host holds the address:\n" + l.Log())
		}
	}

	opened := make(chan time.Time, 1)
	if f.open != notOpen {
		go func() { opened <- l.opened() }()
	}
	client := l.client.Command(self(), "poll", cmp.Or(f.polls, vip))
	out, err := client.StdoutPipe()
	lab.Must(err)
	lab.Must(client.Start())
	var attempts []attempt
	read := make(chan error)
	go func() {
		var err error
		attempts, err = readAttempts(out)
		read <- err
	}()
	time.Sleep(time.Second + time.Duration(time.Now().UnixNano()%int64(time.Second))) // not in step with any timer
	from := f.run(l, active)
	time.Sleep(f.watch)
	lab.Must(client.Process.Signal(syscall.SIGTERM))
	lab.Must(<-read)
	lab.Must(client.Wait())
	end := time.Now()

	without := outage(attempts, from)
	if last := attempts[len(attempts)-1]; !last.ok {
		fmt.Fprintln(os.Stderr, "still no answer at the end")
	}
	if f.open != notOpen {
		since := from
		if f.open == sinceMove {
			since = l.moved(from)
		}
		without = never
		select {
		case ended := <-opened:
			without = max(0, ended.Sub(since))
		default:
		}
	}
	if f.both {
		without = overlap(l.hosts[0].changes, l.hosts[1].changes, from, end)
	}
	moves := 0
	for _, h := range l.hosts {
		for i, t := range h.changes {
			if i%2 == 0 && t.After(from) {
				moves++
			}
		}
	}
	return without, moves
}

// opened returns when a connection to the virtual IP has ended.
func (l *site) opened() time.Time {
	out, err := l.client.Command(self(), "wait").Output()
	if err != nil {
		return time.Time{} // killed
	}
	ended, err := readAttempts(bytes.NewReader(out))
	lab.Must(err)
	return ended[0].start
}

// moved returns when a host got the address after a time.
func (l *site) moved(from time.Time) time.Time {
	for _, h := range l.hosts {
		for i, t := range h.changes {
			if i%2 == 0 && t.After(from) {
				return t
			}
		}
	}
	return from
}

// overlap returns how long two hosts had the address at once.
func overlap(a, b []time.Time, from, end time.Time) (sum time.Duration) {
	for t := from; t.Before(end); t = t.Add(time.Millisecond) {
		if held(a, t) && held(b, t) {
			sum += time.Millisecond
		}
	}
	return sum
}

// held reports whether a host had the address at a time.
func held(changes []time.Time, t time.Time) bool {
	n := 0
	for n < len(changes) && !changes[n].After(t) {
		n++
	}
	return n%2 == 1
}
