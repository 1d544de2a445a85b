package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file has what the tests of docs/services/follow.md share: hosts that are set up by that page, and a client that finds the address.

// followVIP is the address that Murakumo moves. vip-manager has vip.
const followVIP = "10.0.0.101"

// followPage returns the first match of a pattern in a section of docs/services/follow.md.
func followPage(t *testing.T, section, pattern string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/services/follow.md")
	must(t, err)
	_, text, _ := strings.Cut(string(page), "\n## "+section+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	found := regexp.MustCompile(pattern).FindString(text)
	if found == "" {
		t.Fatalf("the section %s has nothing like %s", section, pattern)
	}
	return found
}

// initFollow runs the command of a section on the first host, and the command that it prints on the others.
func initFollow(t *testing.T, section string, hosts []*dataHost) {
	t.Helper()
	out := hosts[0].sh(t, strings.Replace(followPage(t, section, `sudo murakumo init .*`), vip, followVIP, 1))
	t.Logf("%s:\n%s", hosts[0].Name, out)
	join := regexp.MustCompile(`murakumo init --join .*`).FindString(out)
	key := strings.TrimSpace(hosts[0].sh(t, "cat /etc/murakumo.key"))
	for _, h := range hosts[1:] {
		t.Logf("%s:\n%s", h.Name, h.sh(t, "echo "+key+" | "+join))
	}
}

// awaitNoProblem waits until a host finds nothing wrong with db.
func (h *dataHost) awaitNoProblem(t *testing.T) {
	t.Helper()
	h.wait(t, "nothing is wrong", func() string { return contains(h.try("mrkmctl status"), "OK: db works") })
}

// awaitNoneChosen waits until a host reports that the check passes nowhere, for a reason.
func (h *dataHost) awaitNoneChosen(t *testing.T, reason string) {
	t.Helper()
	h.wait(t, "the outage is reported", func() string {
		return contains(h.try("mrkmctl status"), "passes on no host") + contains(h.try("mrkmctl why db"), reason)
	})
}

// stall makes each start of a program wait until the test calls resume.
func (h *dataHost) stall(t *testing.T, program string) (resume func()) {
	t.Helper()
	h.sh(t, "mv "+program+" "+program+".real")
	write(t, h.Path(program), fmt.Sprintf("#!/bin/sh\nwhile test -e %[1]s.real; do sleep 0.1; done\nexec %[1]s \"$@\"\n", program), 0o755)
	return func() { h.sh(t, "mv "+program+".real "+program) }
}

func (h *dataHost) network() string { return "/proc/" + h.PID() + "/ns/net" }

// namePort is where each host sends its name.
const namePort = ":7007"

// finder is a client that asks an address for the name of its host, a hundred times a second.
type finder struct {
	mu    sync.Mutex // guards found
	found []finding
}

type finding struct {
	host string
	at   time.Time
}

// sendNames makes the hosts answer a finder.
func sendNames(t *testing.T, hosts []*dataHost) {
	for _, h := range hosts {
		l := listenIn(t, h.network(), "0.0.0.0"+namePort)
		go func() { // it ends with the listener
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				_, _ = io.WriteString(conn, h.Name)
				conn.Close()
			}
		}()
	}
}

// find starts a finder in a namespace. An attempt that gets no answer delays no other one.
func find(t *testing.T, ns, addr string) *finder {
	f := &finder{}
	var asking sync.WaitGroup
	asking.Go(func() {
		for ; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			asking.Go(func() { f.ask(t.Context(), ns, addr) })
		}
	})
	t.Cleanup(asking.Wait)
	return f
}

func (f *finder) ask(ctx context.Context, ns, addr string) {
	const patience = 100 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	conn, err := dialIn(ns)(ctx, "tcp", addr+namePort)
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if name, err := io.ReadAll(conn); err == nil && len(name) > 0 {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.found = append(f.found, finding{string(name), time.Now()})
	}
}

// arrival waits until the address has led only to a host for a while, and returns since when it does.
func (f *finder) arrival(t *testing.T, h *dataHost) (at time.Time) {
	t.Helper()
	until(t, "the address leads to "+h.Name, time.Minute, func() string {
		f.mu.Lock()
		defer f.mu.Unlock()
		first := len(f.found)
		for first > 0 && f.found[first-1].host == h.Name {
			first--
		}
		if len(f.found)-first < 50 {
			return fmt.Sprint("the last answers are ", f.found[max(0, len(f.found)-3):])
		}
		at = f.found[first].at
		return ""
	})
	return at
}

// visited returns the hosts that have answered since a time, in their order.
func (f *finder) visited(since time.Time) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var hosts []string
	for _, x := range f.found {
		if x.at.After(since) && !slices.Contains(hosts, x.host) {
			hosts = append(hosts, x.host)
		}
	}
	return strings.Join(hosts, " ")
}

// spread returns the median and the range of some times.
func spread(all []time.Duration) string {
	all = slices.Sorted(slices.Values(all))
	median := (all[(len(all)-1)/2] + all[len(all)/2]) / 2
	return fmt.Sprintf("%.2f s (%.2f to %.2f)", median.Seconds(), all[0].Seconds(), all[len(all)-1].Seconds())
}
