package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// startProbed starts a host with the file of docs/services/networks.md, and with more lines for its alias.
func startProbed(t *testing.T, l *lab, more string) *host {
	t.Helper()
	h := l.addHost(t, "server-01", "10.0.0.11", "master", binaries(t))
	file := filepath.Join(h.dir, "murakumo.yml")
	write(t, file, sampleOfNetworks(t, "yaml")+more+fmt.Sprintf("socket: %s\nworking-dir: %s\nlog-path: %s\n", h.socket(), h.dir, h.logPath()), 0o600)
	h.edit(t, "/etc/murakumo.key", "a key for this test")
	h.startWeb(t)
	run(t, "ip", "netns", "exec", h.ns, filepath.Join(binaries(t), "murakumo"), "-c", file, "-d", "start")
	awaitStatuses(t, "the start", []string{"/active/app"}, map[*host]string{h: "200"})
	return h
}

// TestIdleConnections: HAProxy keeps its backend while a scanner holds 1,000 connections to http-address.
func TestIdleConnections(t *testing.T) {
	parallel(t)
	l := newLab(t)
	h, scanner := startProbed(t, l, ""), l.addHost(t, "scanner", "10.0.0.13", "master", binaries(t))
	// A probe that queues behind them waits for 35 s. A busy machine gets more time than the manual gives.
	recipe := strings.Replace(sampleOfNetworks(t, "haproxy"), "timeout check 3s", fmt.Sprintf("timeout check %.0fs", min(limit(3*time.Second), 20*time.Second).Seconds()), 1)
	recipe = strings.Replace(recipe, "option httpchk", "option log-health-checks\n    option httpchk", 1)
	output := filepath.Join(l.dir, "haproxy.out")
	write(t, filepath.Join(l.dir, "haproxy.cfg"), recipe, 0o600)
	start(t, t, "haproxy", output, in(l.bridge, "haproxy", "-db", "-n", "100", "-f", filepath.Join(l.dir, "haproxy.cfg")))
	logged := func() string { text, _ := os.ReadFile(output); return string(text) }
	wait(t, "HAProxy has asked the host", settle, func() string { return contains(logged(), "app/server-01 succeeded") })

	before := logged()
	for _, sends := range []string{"", "GET /active/app HT"} {
		for range 1000 {
			c, err := dialIn(scanner.ns)(t.Context(), "tcp", h.page())
			must(t, err)
			defer c.Close()
			fmt.Fprint(c, sends)
		}
		if got := h.statuses([]string{"/active/app"}); got != "200" {
			t.Fatalf("a probe behind 1,000 connections that have sent %q: %s", sends, got)
		}
		wait(t, "a client of HAProxy", settle, func() string { return want(ask(t.Context(), l.bridge, resolverAddr+":80"), h.name) })
	}

	// Its probes still arrive, so the only one that fails has the response of the daemon.
	h.mrkmctl(t, "delete", "app")
	wait(t, "HAProxy notices a real change", settle, func() string { return contains(strings.TrimPrefix(logged(), before), "Layer7 wrong status") })
	for line := range strings.Lines(strings.TrimPrefix(logged(), before)) {
		// The kernel completes a connection, so a timeout of layer 4 means that HAProxy itself has stood still.
		if strings.Contains(line, "app/server-01 failed") && !strings.Contains(line, "Layer7 wrong status") && !strings.Contains(line, "Layer4 timeout") {
			t.Errorf("HAProxy has lost its backend: %s", line)
		}
	}
}

// TestPageRunsNoHook: mrkmctl doctor makes a dry run of a hook that calls EC2. The page only shows its result.
func TestPageRunsNoHook(t *testing.T) {
	parallel(t)
	l := newLab(t)
	hook, calls := filepath.Join(l.dir, "murakumo-ec2"), filepath.Join(l.dir, "calls")
	write(t, hook, "#!/bin/sh\n[ \"$1\" = --dry-run ] || exit 0\necho \"$1\" >>"+calls+"\necho no permission\nexit 1\n", 0o755) // a fake
	h := startProbed(t, l, "    on-activate: "+hook+"\n")
	client := http.Client{Transport: &http.Transport{DialContext: dialIn(l.bridge), DisableKeepAlives: true}}
	page := func(path string) string {
		response, err := client.Get("http://" + h.page() + path)
		must(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		must(t, err)
		return string(text)
	}
	for _, path := range []string{"/doctor", "/network", "/metrics", "/table", "/timeline", "/why?alias=app"} {
		page(path)
	}
	if text, err := os.ReadFile(calls); err == nil {
		t.Fatalf("the page has run the hook: %s", text)
	}
	h.says(t, "no permission", "doctor")
	wait(t, "the page has the result", settle, func() string { return contains(page("/why?alias=app"), "no permission") })
}
