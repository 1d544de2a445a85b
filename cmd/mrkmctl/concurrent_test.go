package main

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/node"
	"murakumo/internal/testkit/needs"
)

// startNode runs a real daemon in this process until the test ends, and returns its
// socket. file is the rest of its configuration.
func startNode(t *testing.T, file string) (socket string) {
	t.Helper()
	return startNodeAt(t, "127.0.0.133", "server-01", needs.FreePort("127.0.0.133"), file)
}

func startNodeAt(t *testing.T, address, name, gossip, file string) (socket string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "mrkm")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket = filepath.Join(dir, "s")
	path := filepath.Join(dir, "murakumo.yml")
	err = os.WriteFile(path, fmt.Appendf(nil, `
auth-key: a key for these tests
host: %s, %s
address: %s
port: %s
gossip-port: %s
socket: %s
working-dir: %s
%s`, address, name, address, needs.FreePort(address), gossip, socket, dir, file), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.New(cfg, node.Env{Log: slog.New(slog.DiscardHandler)}, "1.2.3")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Errorf("the node: %v", err)
		}
	})
	return socket
}

// A slow check on demand blocks no other command. The service responds to the check
// only after a hundred mrkmctl list have finished. The scheduled check keeps its result
// and the record does not change, although the check on demand fails.
func TestListsDuringACheck(t *testing.T) {
	started, lists := make(chan struct{}), make(chan struct{})
	first := true
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if first { // the scheduled check, which runs again in five minutes
			first = false
			return
		}
		close(started)
		<-lists
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer service.Close()
	_, port, _ := strings.Cut(strings.TrimPrefix(service.URL, "http://"), ":")
	socket := startNode(t, fmt.Sprintf(`
alias: web
health-check:
  web: {interval: 300, timeout: 300, unhealthy: 1, script: "http_get '/', [200], %s"}
`, port))
	list := func() string {
		status, out, messages := runHere("-S", socket, "-L", "web")
		if status != 0 {
			t.Fatalf("-L: %d %s", status, messages)
		}
		return out
	}
	for !strings.Contains(list(), " Active    web\n") {
	}

	type result struct {
		status        int
		out, messages string
	}
	checked := make(chan result, 1)
	go func() {
		status, out, messages := runHere("-S", socket, "--check", "web")
		checked <- result{status, out, messages}
	}()
	<-started
	for range 100 {
		list()
	}
	select {
	case r := <-checked:
		t.Errorf("the check ended before the lists: %+v", r)
	default:
	}
	close(lists)
	r := <-checked
	if r.status != 1 || !strings.HasPrefix(r.out, "web: bad after ") || !strings.Contains(r.out, "503") || r.messages != "" {
		t.Errorf("--check: %+v", r)
	}
	if out := list(); !strings.Contains(out, " Active    web\n") {
		t.Errorf("the record has changed:\n%s", out)
	}
}
