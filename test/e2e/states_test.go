package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/why"
	"murakumo/internal/testkit/needs"
)

// A listener whose only backend stops is down, and the history has that time.
func TestListenerOutage(t *testing.T) {
	parallel(t)
	bin, dir, ports := binaries(t), t.TempDir(), freePorts(t, 4)
	conf, backendAt := filepath.Join(dir, "murakumo.yml"), fmt.Sprint("127.0.0.1:", ports[3])
	write(t, conf, fmt.Sprintf(`
auth-key: a key of this test alone
host: 127.0.0.1, here
address: 127.0.0.1
port: %d
gossip-port: %d
socket: %s
working-dir: %s
proxy:
  web: {listen: "127.0.0.1:%d", backends: %q, check: "http_get /", check-interval: 0.2, check-timeout: 1}
`, ports[0], ports[1], filepath.Join(dir, "sock"), dir, ports[2], backendAt), 0o600)
	mrkmctl := func(args ...string) string {
		out, _ := needs.Command(filepath.Join(bin, "mrkmctl"), append(args, "--socket", filepath.Join(dir, "sock"))...).CombinedOutput()
		return string(out)
	}
	prints := func(want string, args ...string) func() string {
		return func() string {
			if got := mrkmctl(args...); !strings.Contains(got, want) {
				return got + "."
			}
			return ""
		}
	}
	var isSlow atomic.Bool
	startBackend := func() *http.Server {
		l, err := net.Listen("tcp", backendAt)
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if isSlow.Load() {
				<-r.Context().Done()
			}
		})}
		go func() { _ = server.Serve(l) }()
		t.Cleanup(func() { _ = server.Close() })
		return server
	}
	backend := startBackend()
	start(t, t, "murakumo", filepath.Join(dir, "out"), needs.Command(filepath.Join(bin, "murakumo"), "-c", conf))
	wait(t, "the listener is up", settle, prints("Uptime: 100 %", "why", "web", "--since", "1m"))

	stopped := time.Now()
	_ = backend.Close()
	wait(t, "the verdict has it", settle, prints("CRITICAL", "status"))
	wait(t, "the history has it", settle, prints("the listener web on here is down", "why", "--since", "1m"))
	started := time.Now()
	startBackend()
	wait(t, "it is over", settle, prints("the listener web on here was down for", "why", "web", "--since", "1m"))

	var history why.History
	if err := json.Unmarshal([]byte(mrkmctl("why", "--since", "1m", "--json")), &history); err != nil {
		t.Fatal(err)
	}
	t.Log(mrkmctl("why", "web", "--since", "1m"))
	const noticed = 2 * time.Second // by the check, and then by a look
	isSoonAfter := func(got, event time.Time) bool { return got.Sub(event).Abs() < noticed }
	all := history.Periods
	if len(all) != 1 || all[0].Kind != availability.Listener || !isSoonAfter(all[0].From, stopped) || !isSoonAfter(all[0].To, started) {
		t.Errorf("%+v, and the backend was stopped from %v to %v", all, stopped, started)
	}

	// A slow backend fails its check, and may still serve clients.
	isSlow.Store(true)
	wait(t, "the headline has it", settle, func() string {
		status := mrkmctl("status")
		if !strings.Contains(status, "DOWN for ") {
			return status + "."
		}
		if !strings.Contains(status, "DOWN for at least") {
			t.Errorf("the first headline has no lower bound:\n%s", status)
		}
		return ""
	})
	wait(t, "the remedy has the limit", settle, prints("clients wait longer than 1s, raise check-timeout", "status"))
	isSlow.Store(false)
	wait(t, "the length is an estimate", settle, prints(" for about ", "why", "web", "--since", "5m"))
}
