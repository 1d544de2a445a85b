package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/why"
)

// TestClientCheck: the check of the active host passes, and its clients get nothing. The standbys notice that, and
// the service moves. While only they are shut out, it stays.
func TestClientCheck(t *testing.T) {
	parallel(t)
	l, all := clientCheckLab(t)
	active, two, three := all[0], all[1], all[2]
	client := newClient(t, l.plug(t, "client", "10.0.0.50"))
	drop := func(sources string) {
		run(t, "ip", "netns", "exec", active.ns, "nft", "table ip wall { chain input { type filter hook input priority 0; "+
			"iifname eth0 ip saddr "+sources+" tcp dport "+vipPort+" drop; }; }")
	}
	drop("{ " + two.addr + ", " + three.addr + " }")
	two.says(t, "server-02 … server-03 cannot reach web", "why", "web")
	client.wantAnswer(t, "the standbys are shut out", active, time.Second)
	run(t, "ip", "netns", "exec", active.ns, "nft", "flush ruleset")
	three.endedPeriods(t, time.Time{})

	drop("10.0.0.0/24")
	blocked := time.Now()
	client.wantAnswer(t, "all clients are shut out", two, 5*time.Second)
	two.says(t, "port "+vipPort+" of web is closed on server-01", "why", "web")
	isOutage := func(p availability.Period) bool { return p.State == availability.Down }
	if periods := three.endedPeriods(t, blocked); !slices.ContainsFunc(periods, isOutage) {
		t.Errorf("the history has no outage: %+v", periods)
	}
}

// TestClientCheckOfTwoAddresses: each virtual IP is tested. While one works, the service stays.
func TestClientCheckOfTwoAddresses(t *testing.T) {
	parallel(t)
	const second = "10.0.0.101"
	l, all := clientCheckLab(t)
	for _, h := range all {
		path := filepath.Join(h.dir, "murakumo.yml")
		file, err := os.ReadFile(path)
		must(t, err)
		write(t, path, strings.Replace(string(file), vip+"/24", "["+vip+"/24, "+second+"/24]", 1), 0o600)
		must(t, h.daemon.cmd.Process.Signal(syscall.SIGHUP))
	}
	nft := func(rules string) string { return run(t, "ip", "netns", "exec", all[0].ns, "nft", rules) }
	const chain = "table ip wall { chain input { type filter hook input priority 0; iifname eth0 %s; }; }"
	nft(fmt.Sprintf(chain, "ip daddr "+second+" tcp flags syn counter"))
	wait(t, "the second address was tested", settle, func() string {
		var packets int
		_, counter, _ := strings.Cut(nft("list ruleset"), "packets")
		_, _ = fmt.Sscan(counter, &packets)
		return either(packets < 6, counter)
	})
	nft(fmt.Sprintf(chain, "ip daddr "+second+" tcp dport "+vipPort+" reject"))
	all[1].says(t, "cannot reach web: at "+second, "why", "web")
	if host := askOnce(t.Context(), l.bridge, net.JoinHostPort(vip, vipPort)); host != all[0].name {
		t.Errorf("the first address leads to %q", host)
	}
}

// TestClosedAtVirtualIP: without a client check, the active host finds that its server listens only where its check connects.
func TestClosedAtVirtualIP(t *testing.T) {
	parallel(t)
	_, all := vipLab(t, 2, "web", "check: tcp_check "+vipPort, "")
	for _, h := range all {
		h.startWebAt(t, "127.0.0.1")
		h.startDaemon(t)
	}
	all[1].says(t, "WARNING … nothing listens at port "+vipPort+" of "+vip, "status")
}

// TestClientCheckOfSilentHost: during a freeze, only the tests of the standbys tell blocked gossip from a cut.
func TestClientCheckOfSilentHost(t *testing.T) {
	parallel(t)
	for _, c := range []struct{ passes, status, history, answer string }{
		{"tcp dport " + vipPort + " accept; tcp sport " + vipPort + " accept;", "the state of web is unknown", "the daemon on server-01 ran on, but", "server-01"},
		{"", "web is DOWN", "web was down for … did not hear it … frozen", ""},
	} {
		t.Run(c.status, func(t *testing.T) {
			l, all := clientCheckLab(t)
			active, standby := all[0], all[1]
			standby.mrkmctl(t, "freeze", "web")
			rules := c.passes + " iifname eth0 drop; oifname eth0 drop;"
			run(t, "ip", "netns", "exec", active.ns, "nft", "table ip wall { "+
				"chain input { type filter hook input priority 0; "+rules+" }; chain output { type filter hook output priority 0; "+rules+" }; }")
			standby.says(t, c.status+" … server-01 (dead)", "status")
			if answer := askOnce(t.Context(), l.bridge, net.JoinHostPort(vip, vipPort)); answer != c.answer {
				t.Fatalf("status says that %s, and a client gets %q", c.status, answer)
			}
			run(t, "ip", "netns", "exec", active.ns, "nft", "flush ruleset")
			for _, h := range all {
				h.says(t, "WARNING: web is frozen", "status")
			}
			if text := standby.says(t, c.history, "why", "web", "--since", "1h", "--story"); c.answer != "" && strings.Contains(text, "was down for") {
				t.Fatalf("clients were served:\n%s", text)
			}
		})
	}
}

// TestClientCheckOfStolenAddress: another machine takes the address without a word, and its neighbours believe it.
func TestClientCheckOfStolenAddress(t *testing.T) {
	parallel(t)
	l, all := clientCheckLab(t)
	l.intruder = true
	thief, stolen := l.plug(t, "thief", vip), time.Now()
	const mac = "02:00:00:00:00:99"
	run(t, "ip", "-n", thief, "link", "set", "eth0", "address", mac)
	for _, h := range all[1:] {
		run(t, "ip", "-n", h.ns, "neigh", "replace", vip, "lladdr", mac, "dev", "eth0", "nud", "permanent")
	}
	all[1].says(t, "the client-check of web fails at server-01: … connection refused", "why", "web")

	run(t, "ip", "-n", thief, "addr", "flush", "dev", "eth0")
	for _, h := range all[1:] {
		run(t, "ip", "-n", h.ns, "neigh", "del", vip, "dev", "eth0")
	}
	isOutage := func(p availability.Period) bool { return p.State == availability.Down }
	if periods := all[1].endedPeriods(t, stolen); !slices.ContainsFunc(periods, isOutage) {
		t.Errorf("the history has no outage: %+v", periods)
	}
}

// TestClientCheckOfServerOnLoopback: a new release listens only where the local check connects.
func TestClientCheckOfServerOnLoopback(t *testing.T) {
	parallel(t)
	_, all := clientCheckLab(t)
	all[2].db.kill()
	all[1].db.kill()
	all[1].startWebAt(t, "127.0.0.1")
	all[0].db.kill()
	all[0].says(t, "nothing listens at "+net.JoinHostPort(vip, vipPort)+", but a program listens at 127.0.0.1:"+vipPort, "why", "web")
}

// TestClientCheckOfListener: a listener cannot see a firewall before it. Its reports have what the standbys find.
func TestClientCheckOfListener(t *testing.T) {
	parallel(t)
	for _, address := range []string{"0.0.0.0", vip} {
		t.Run(address, func(t *testing.T) {
			l, all := clientCheckLabAt(t, "9000", fmt.Sprintf("proxy:\n  front: {listen: '%s:9000', backends: ['127.0.0.1:%s']}\n", address, vipPort))
			run(t, "ip", "netns", "exec", all[0].ns, "nft", "table ip wall { chain input { type filter hook input priority 0; tcp dport 9000 drop; }; }")
			if host := ask(t.Context(), l.bridge, net.JoinHostPort(vip, "9000")); host != "" {
				t.Fatalf("%s serves a client through the firewall", host)
			}
			all[1].says(t, "the client-check of web fails at server-01", "why", "front")
			all[1].says(t, "Clients of web use this listener, and may have failed", "why", "front", "--since", "1h")
		})
	}
}

// TestListenerOfStoppingDaemon: with on-stop: keep, the daemon waits for an open connection, and clients still come.
func TestListenerOfStoppingDaemon(t *testing.T) {
	parallel(t)
	l, all := clientCheckLabAt(t, "9000", "on-stop: keep\nproxy:\n  front: {listen: '"+vip+":9000', backends: ['127.0.0.1:"+vipPort+"'], drain-timeout: 120}\n")
	at := net.JoinHostPort(vip, "9000")
	var open net.Conn
	must(t, inNetwork(l.bridge, func() (err error) {
		open, err = net.Dial("tcp", at)
		return err
	}))
	defer open.Close()
	wait(t, "the listener has accepted that connection, and a later one", settle, func() string {
		return either(ask(t.Context(), l.bridge, at) == "", "no answer")
	})
	must(t, all[0].daemon.cmd.Process.Signal(syscall.SIGTERM))
	all[1].says(t, "the listener front on server-01 accepts no new clients", "status")
	if host := ask(t.Context(), l.bridge, at); host != "" {
		t.Errorf("%s serves a new client", host)
	}
	all[1].says(t, "the listener front on server-01 is down", "why", "front", "--since", "1h")
}

// TestBlockedGossip: a firewall on the active host drops only gossip. Clients are served, and no host says otherwise.
func TestBlockedGossip(t *testing.T) {
	parallel(t)
	l, all := clientCheckLab(t)
	run(t, "ip", "netns", "exec", all[0].ns, "nft", "table ip wall { chain output { type filter hook output priority 0; th sport 10870 drop; th dport 10870 drop; }; }")
	for _, h := range all {
		h.says(t, "the state of web is unknown", "status")
	}
	newClient(t, l.bridge).wantAnswer(t, "gossip is blocked", all[0], time.Second)
}

// clientCheckLab returns three hosts whose client check has succeeded. The first one is active.
func clientCheckLab(t *testing.T) (*lab, []*host) {
	return clientCheckLabAt(t, vipPort, "")
}

// clientCheckLabAt is clientCheckLab with the port of the client check, and with more lines for the files.
func clientCheckLabAt(t *testing.T, port, more string) (*lab, []*host) {
	const check = "http_get '/', port="
	l, all := vipLab(t, 3, "web", "check: "+check+vipPort+"\n    client-check: "+check+port, more)
	for _, h := range all {
		h.startWeb(t)
	}
	for _, h := range all {
		h.startDaemon(t)
	}
	all[0].tableShows(t, "Active")
	for _, h := range all {
		until(t, h.name+" remembers a success", settle, func() string {
			state, _ := os.ReadFile(filepath.Join(h.dir, "lib", "murakumo", "state.json"))
			return lacks(string(state), "proven_checks")
		})
	}
	return l, all
}

// endedPeriods waits until web is up again, and returns the times in which it was not since some time.
func (h *host) endedPeriods(t *testing.T, since time.Time) (periods []availability.Period) {
	t.Helper()
	wait(t, "the history has the end", settle, func() string {
		var history why.History
		out := h.mrkmctl(t, "why", "web", "--since", "1h", "--json")
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&history); err != nil {
			return out
		}
		periods = slices.DeleteFunc(history.Periods, func(p availability.Period) bool { return !p.To.IsZero() && p.To.Before(since) })
		if len(periods) == 0 || periods[len(periods)-1].To.IsZero() {
			return fmt.Sprintf("the periods are %+v", periods)
		}
		return ""
	})
	return periods
}
