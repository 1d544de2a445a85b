package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// TestOutsideLoadBalancer: HAProxy and two hosts with the files of docs/services/networks.md, and a client that asks all the time. While the
// daemons restart, each probe has a response, and the same status as before. The client follows a move, a drain and a failure.
func TestOutsideLoadBalancer(t *testing.T) {
	parallel(t)
	l, bin := newLab(t), binaries(t)
	daemon := func(h *host, command string) {
		t.Helper()
		run(t, "ip", "netns", "exec", h.ns, filepath.Join(bin, "murakumo"), "-c", filepath.Join(h.dir, "murakumo.yml"), "-d", command)
	}
	for i, priority := range []string{"master", "backup"} {
		h := l.addHost(t, fmt.Sprintf("server-%02d", i+1), fmt.Sprintf("10.0.0.1%d", i+1), priority, bin)
		write(t, filepath.Join(h.dir, "murakumo.yml"), sampleOfNetworks(t, "yaml")+fmt.Sprintf(
			"  - {name: www, priority: %s}\nsocket: %s\nworking-dir: %s\nlog-path: %s\n", priority, h.socket(), h.dir, h.logPath()), 0o600)
		h.edit(t, "/etc/murakumo.key", "a key for this test")
		h.edit(t, "host: 10.0.0.11", "host: "+h.addr+", "+h.name)
		h.edit(t, "- name: app", "- name: app\n    priority: "+priority)
		h.startWeb(t)
		daemon(h, "start")
	}
	one, two := l.hosts[0], l.hosts[1]
	output := filepath.Join(l.dir, "haproxy.out")
	logged := func() string { text, _ := os.ReadFile(output); return string(text) }
	t.Cleanup(func() {
		if t.Failed() || *dump {
			t.Log(logged())
			one.dump(t)
			two.dump(t)
		}
	})
	paths := []string{"/active/app", "/serves/app", "/active/www", "/serves/www", "/active/typo"}
	statuses := map[*host]string{one: "200 200 200 200 404", two: "503 503 200 503 404"}
	awaitStatuses(t, "the start", paths, statuses)

	write(t, filepath.Join(l.dir, "haproxy.cfg"), sampleOfNetworks(t, "haproxy"), 0o600)
	start(t, t, "haproxy", output, in(l.bridge, "haproxy", "-db", "-n", "100", "-f", filepath.Join(l.dir, "haproxy.cfg")))
	wait(t, "HAProxy has asked the standby", settle, func() string { return contains(logged(), "app/server-02 is DOWN") })
	c := startClient(t, func(ctx context.Context) string { return ask(ctx, l.bridge, resolverAddr+":80") })
	c.wantAnswer(t, "the start", one, time.Second)

	before := logged()
	for _, h := range l.hosts {
		for got, n := range probeDuring(t, h, paths, func() { daemon(h, "restart") }) {
			if t.Logf("%s restarts: %d times %s", h.name, n, got); got != statuses[h] {
				t.Errorf("want only %s", statuses[h])
			}
		}
	}
	// On a busy machine, a restart can take longer than HAProxy waits.
	if since := strings.TrimPrefix(logged(), before); since != "" && !strings.Contains(since, " timeout") {
		t.Errorf("HAProxy has noticed the restarts:\n%s", since)
	}
	c.wantAnswer(t, "both daemons restart", one, 50*time.Millisecond)

	two.tableShowsFor(t, "app", "Standby")
	t.Log(one.mrkmctl(t, "--move", "app"))
	c.wantMove(t, "a move", two, 600*time.Millisecond)
	one.tableShowsFor(t, "app", "Standby")
	two.db.kill()
	c.wantMove(t, "the service dies", one, 1800*time.Millisecond)

	t.Log(one.mrkmctl(t, "--drain", "--force")) // app has no other host, www has one
	awaitStatuses(t, "a drain", paths, map[*host]string{one: "200 200 503 503 404", two: "503 503 200 200 404"})
	one.db.kill()
	awaitStatuses(t, "the last service dies", paths[:2], map[*host]string{one: "200 503", two: "503 503"})
}

// TestStatusOfDatabase: load balancers find the primary and the replicas of Redis, also just after a restart of a daemon.
func TestStatusOfDatabase(t *testing.T) {
	parallel(t)
	needs.OnlySoak(t) // TestProbeStatus has the rules
	l := newLab(t)
	var files []string
	var servers []*redisServer
	for i := range 3 {
		servers = append(servers, newRedis(t, i+1))
		files = append(files, fmt.Sprintf("http-address: 0.0.0.0:9153\nalias: {name: cache, redis: {config: %s, read: cache-read, key: auth-key}}", servers[i].config))
	}
	all := l.exclusiveHosts(t, []int{1, 2, 3}, files...)
	for i, r := range servers {
		r.start(t, all[i])
	}
	wait(t, "the first host adopts its data", 30*time.Second, func() string {
		return contains(all[0].mrkmctl(t, "--adopt", "cache"), all[0].name+" is the primary")
	})
	const primary, replica = "200 200 200 503", "503 503 200 200"
	paths := []string{"/active/cache", "/serves/cache", "/active/cache-read", "/serves/cache-read"}
	statuses := map[*host]string{all[0]: primary, all[1]: replica, all[2]: replica}
	awaitStatuses(t, "the start", paths, statuses)
	for _, h := range all[:2] {
		for got, n := range probeDuring(t, h, paths, func() {
			m := h.mark()
			h.restartDaemon(t) // without a handover, so some probes fail
			h.waitLog(t, m, `"gossip started"`, settle)
		}) {
			if t.Logf("%s restarts: %d times %s", h.name, n, got); got != statuses[h] && !strings.HasPrefix(got, noResponse) {
				t.Errorf("want only %s", statuses[h])
			}
		}
	}
	all[1].stopDaemon(t, 10*time.Second)
	t.Log(all[2].mrkmctl(t, "--drain", "--force"))
	awaitStatuses(t, "no replica is left", paths, map[*host]string{all[0]: "200 200 200 200", all[2]: "503 503 503 503"})
}

// sampleOfNetworks returns the first sample of docs/services/networks.md in a language.
func sampleOfNetworks(t *testing.T, language string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/services/networks.md")
	must(t, err)
	_, rest, found := strings.Cut(string(page), "```"+language+"\n")
	if !found {
		t.Fatalf("docs/services/networks.md has no sample in %s", language)
	}
	sample, _, _ := strings.Cut(rest, "```")
	return sample
}

const noResponse = "no response: "

// statuses returns the HTTP statuses of some paths on the host, as a load balancer sees them. It tries each one once.
func (h *host) statuses(paths []string) string {
	client := http.Client{Timeout: limit(settle), Transport: &http.Transport{DialContext: dialIn(h.lab.bridge), DisableKeepAlives: true}}
	var all []string
	for _, path := range paths {
		response, err := client.Get("http://" + h.page() + path)
		if err != nil {
			return noResponse + err.Error()
		}
		response.Body.Close()
		all = append(all, fmt.Sprint(response.StatusCode))
	}
	return strings.Join(all, " ")
}

func awaitStatuses(t *testing.T, event string, paths []string, statuses map[*host]string) {
	t.Helper()
	for _, h := range slices.SortedFunc(maps.Keys(statuses), func(a, b *host) int { return strings.Compare(a.name, b.name) }) {
		wait(t, fmt.Sprint(event, ": ", h.name, " at ", paths), 30*time.Second, func() string { return want(h.statuses(paths), statuses[h]) })
	}
}

// probeDuring asks a host all the time, during an event and for a second after it. It returns how often it got each result.
func probeDuring(t *testing.T, h *host, paths []string, event func()) map[string]int {
	results := map[string]int{}
	ctx, stop := context.WithCancel(t.Context())
	var probing sync.WaitGroup
	defer func() { stop(); probing.Wait() }()
	probing.Go(func() {
		for last := false; !last; time.Sleep(5 * time.Millisecond) {
			last = ctx.Err() != nil
			results[h.statuses(paths)]++
		}
	})
	event()
	time.Sleep(time.Second) // the first checks and decisions of a new daemon
	return results
}

// tableShowsFor waits until the host shows this state for one of its aliases.
func (h *host) tableShowsFor(t *testing.T, alias, state string) {
	t.Helper()
	wait(t, h.name+" is "+state, settle, func() string {
		for line := range strings.Lines(h.mrkmctl(t, "-L", alias)) {
			if strings.HasPrefix(line, "* "+h.addr) {
				return contains(line, state)
			}
		}
		return "the table lacks " + alias
	})
}

// wantMove is wantAnswer for a load balancer that may use both hosts until it has probed both.
func (c *client) wantMove(t *testing.T, event string, h *host, within time.Duration) {
	t.Helper()
	wait(t, event+": only "+h.name+" answers", within+10*time.Second, func() string {
		for range 5 {
			if got := c.ask(t.Context()); got != h.name {
				return fmt.Sprintf("%q answers", got)
			}
		}
		return ""
	})
	c.wantAnswer(t, event, h, within)
}
