package e2e

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// followWithin is how soon after a promotion the address has to be on the new primary.
// Behind a firewall, the hosts have only ARP to agree on that.
const followWithin, followWithinWalled = 500 * time.Millisecond, time.Second

// followers are Murakumo and vip-manager, each with an address, in front of one cluster of Patroni.
type followers struct {
	hosts   []*dataHost
	finders map[string]*finder // by address
	writers *writers
}

// TestFollowPatroni: ten switchovers, one behind a firewall, and a primary that loses its power.
func TestFollowPatroni(t *testing.T) {
	needs.OnlySoak(t)
	needs.Root(t) // it measures, so it runs alone
	l := newLab(t)
	hosts := newDataHosts(t, l)
	followPatroni(t, hosts)
	f := watchFollowers(t, l, hosts)
	f.logCost(t)

	primary, begin, all := hosts[0], time.Now(), map[string][]time.Duration{}
	for range 10 {
		var times map[string]time.Duration
		primary, times = f.change(t, "a switchover", followWithin, primary, func() { switchOver(t, primary) })
		for name, took := range times {
			all[name] = append(all[name], took)
		}
	}
	for name, times := range all {
		t.Logf("ten switchovers: %s: %s", name, spread(times))
	}
	primary.awaitPatroni(t)
	for _, h := range hosts {
		h.awaitNoProblem(t)
	}
	replica := hosts[(slices.Index(hosts, primary)+1)%len(hosts)]
	t.Log(replica.sh(t, "mrkmctl status; mrkmctl why db; mrkmctl doctor --fail-on warning"))
	t.Log(primary.try(fmt.Sprintf("mrkmctl move db; mrkmctl drain --dry-run; mrkmctl why db --since %.0fs", time.Since(begin).Seconds())))

	walled := primary
	walled.sh(t, "nft 'table ip wall { chain input { type filter hook input priority 0; th dport 10870 drop; th sport 10870 drop; }; "+
		"chain output { type filter hook output priority 0; th dport 10870 drop; }; }'")
	replica.wait(t, "the others miss the primary", func() string { return contains(replica.try("mrkmctl status"), "DOWN") })
	primary, _ = f.change(t, "a switchover behind a firewall", followWithinWalled, primary, func() { switchOver(t, primary) })
	walled.sh(t, "nft delete table ip wall")
	primary.awaitNoProblem(t)

	if primary == hosts[0] { // it has etcd
		primary, _ = f.change(t, "a switchover", followWithin, primary, func() { switchOver(t, primary) })
	}
	primary.awaitPatroni(t)
	primary.wait(t, "etcd has the replica that Patroni may promote", func() string { return contains(primary.try(patronictl+"list"), "Sync Standby") })
	primary, _ = f.change(t, "a power failure", followWithin, primary, func() {
		run(t, "ip", "-n", l.bridge, "link", "del", "to-"+primary.Name) // sendNames keeps its network alive
		primary.PowerOff()
	})
	t.Log(primary.try("mrkmctl why db"))
	primary.expectRows(t, f.writers)
}

// TestFollowPatroniWithoutServer: Patroni keeps the leader lock while its server recovers from a crash.
// That is reported as an outage. The address stays, and clients write there again.
func TestFollowPatroniWithoutServer(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	hosts := newDataHosts(t, newLab(t))
	followPatroni(t, hosts)
	primary, client := hosts[0], hosts[1]
	insert := func() string {
		return client.try("psql -U postgres -h " + followVIP + " -Atqc 'INSERT INTO numbers VALUES (1)' -c 'SELECT pg_read_file($$/etc/hostname$$)'")
	}
	primary.awaitNoProblem(t)

	resume := primary.stall(t, "/usr/lib/postgresql/17/bin/postgres")
	primary.sh(t, "kill -QUIT $(head -1 /var/lib/postgresql/17/main/postmaster.pid)")
	primary.awaitNoneChosen(t, "/health: status 503")
	primary.sh(t, "curl -fsS http://127.0.0.1:8008/primary")
	if wrong := contains(insert(), "Connection refused") + contains(primary.try("ip addr"), followVIP); wrong != "" {
		t.Error("the address has to stay on the host without a server: ", wrong)
	}

	resume()
	client.wait(t, "a client writes", func() string { return want(strings.TrimSpace(insert()), primary.Name) })
	primary.awaitNoProblem(t)
}

// followPatroni starts Patroni with a table for writers, and then Murakumo as the page says.
func followPatroni(t *testing.T, hosts []*dataHost) {
	t.Helper()
	startPatroni(t, hosts)
	hosts[0].psql("CREATE TABLE numbers (n int)")
	for _, h := range hosts {
		h.sh(t, `sed -i 's/restapi: {listen: "[0-9.]*/restapi: {listen: "0.0.0.0/' /etc/patroni/config.yml; systemctl reload patroni`)
		h.wait(t, "Patroni listens everywhere", func() string { return contains(h.try("cat /proc/net/tcp"), "00000000:1F48") })
	}
	initFollow(t, "Patroni", hosts)
}

// watchFollowers starts a finder and a writer for each address.
func watchFollowers(t *testing.T, l *lab, hosts []*dataHost) *followers {
	f := &followers{hosts: hosts, finders: map[string]*finder{}, writers: &writers{}}
	sendNames(t, hosts)
	ns := l.plug(t, "client", "10.0.0.50")
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	for _, addr := range []string{followVIP, vip} {
		f.finders[addr] = find(t, ns, addr)
		f.finders[addr].arrival(t, hosts[0])
		writing.Go(func() { f.writers.write(ctx, &cluster{}, ns, addr, 20*time.Millisecond) })
	}
	f.writers.stop = func() { cancel(); writing.Wait() }
	t.Cleanup(f.writers.stop)
	return f
}

// logCost logs how much of a core Patroni and the daemon use on a replica, with the check and without it.
func (f *followers) logCost(t *testing.T) {
	h := f.hosts[2]
	share := func(unit string) float64 {
		used := func() (nanoseconds float64) {
			_, _ = fmt.Sscan(h.sh(t, "cat /proc/$(systemctl show -P MainPID "+unit+")/stat | awk '{print ($14 + $15) * 1e7}'"), &nanoseconds)
			return nanoseconds
		}
		before, begin := used(), time.Now()
		time.Sleep(10 * time.Second)
		return 100 * (used() - before) / float64(time.Since(begin))
	}
	with, daemon := share("patroni"), share("murakumo")
	h.sh(t, "systemctl stop murakumo")
	t.Logf("Patroni uses %.1f%% of a core with the check, and %.1f%% without it. The daemon uses %.1f%%", with, share("patroni"), daemon)
	h.sh(t, "systemctl start murakumo")
	h.awaitNoProblem(t)
}

// switchOver lets Patroni promote its synchronous replica.
func switchOver(t *testing.T, primary *dataHost) {
	t.Helper()
	primary.awaitPatroni(t)
	primary.wait(t, "Patroni switches over", func() string {
		next := primary.psql("SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'")
		return contains(primary.try(patronictl+"switchover --force --leader "+primary.Name+" --candidate "+next), "Successfully")
	})
}

// change causes an event that ends a primary. It returns the next one, and how long after its promotion clients were there.
func (f *followers) change(t *testing.T, what string, within time.Duration, old *dataHost, event func()) (next *dataHost, times map[string]time.Duration) {
	t.Helper()
	begin := time.Now()
	event()
	var promoted time.Time
	until(t, "Patroni promotes a replica", 2*time.Minute, func() string {
		for _, h := range f.hosts {
			if h != old && h.promotion(t).After(begin) {
				next, promoted = h, h.promotion(t)
				return ""
			}
		}
		return "no log has that"
	})
	times = map[string]time.Duration{}
	for addr, tool := range map[string]string{followVIP: "Murakumo", vip: "vip-manager"} {
		times[tool+", the address"] = f.finders[addr].arrival(t, next).Sub(promoted)
		times[tool+", the first write"] = f.firstWrite(t, addr, promoted).Sub(promoted)
	}
	load, _ := os.ReadFile("/proc/loadavg")
	t.Logf("%s: %s was promoted after %.1f s. After that: %v. Load: %s", what, next.Name, promoted.Sub(begin).Seconds(), times, strings.Fields(string(load))[0])
	if took := times["Murakumo, the address"]; took > within {
		t.Errorf("%s: the address was on %s %v after its promotion\n%s", what, next.Name, took, next.try("mrkmctl why db"))
	}
	if way := strings.TrimPrefix(f.finders[followVIP].visited(begin), old.Name+" "); way != next.Name {
		t.Errorf("%s: the address went from %s to %s", what, old.Name, way)
	}
	return next, times
}

// firstWrite waits for the first row that was confirmed at an address after a time.
func (f *followers) firstWrite(t *testing.T, addr string, after time.Time) (at time.Time) {
	t.Helper()
	until(t, "a client writes at "+addr, time.Minute, func() string {
		for _, r := range f.writers.since(after) {
			if r.to == addr {
				at = r.at
				return ""
			}
		}
		return "no row is confirmed"
	})
	return at
}

var acceptsWrites = regexp.MustCompile(`(?m)^(\S+ \S+ \S+) .*database system is ready to accept connections`)

// promotion returns when the server of a host last began to accept writes, by its log. All hosts have one clock.
func (h *dataHost) promotion(t *testing.T) (at time.Time) {
	t.Helper()
	log, _ := os.ReadFile(h.Path("/var/log/postgresql/postgresql-17-main.log"))
	for _, line := range acceptsWrites.FindAllSubmatch(log, -1) {
		var err error
		at, err = time.Parse("2006-01-02 15:04:05.000 MST", string(line[1]))
		must(t, err)
	}
	return at
}
