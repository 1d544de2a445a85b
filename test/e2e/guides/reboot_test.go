package guides

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// slowWebServer lets nginx begin to listen long after the daemon. Containers share the boot ID of their kernel, so each boot writes its own.
const slowWebServer = `mkdir -p /etc/systemd/system/nginx.service.d
cat >/etc/systemd/system/nginx.service.d/slow.conf <<'END'
[Service]
ExecStartPre=/bin/sleep 10
END
echo "server { listen 80; return 200 $(hostname); }" >/etc/nginx/sites-enabled/default
cat >/etc/systemd/system/boot-id.service <<'END'
[Service]
ExecStart=/bin/sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot_id'
[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl unmask nginx
systemctl enable --now --no-block nginx boot-id`

// TestRollingReboot: three web hosts are the fixed backends of a listener, and have no check of their own.
// They reboot by the loop of the manual, and no request fails.
func TestRollingReboot(t *testing.T) {
	needs.OnlySoak(t)
	t.Parallel()
	s := newSite(t, 4)
	web, front := s.cluster[:3], s.cluster[3]
	for _, h := range s.cluster {
		file := "auth-key: 0123456789abcdef\nhost: " + h.addr + "\ninitial-nodes: [10.0.0.1, 10.0.0.4]\n"
		if h == front {
			file += "proxy:\n  front: {listen: '10.0.0.4:8080', backends: ['10.0.0.1:80', '10.0.0.2:80', '10.0.0.3:80'], check: http_get /}\n"
		} else {
			h.sh(slowWebServer)
		}
		h.sh("umask 077; cat >/etc/murakumo.yml <<'END'\n" + file + "END\nsystemctl enable --now murakumo")
	}
	front.await(`test "$(mrkmctl status | grep -c ' alive ')" = 4`)
	for _, h := range s.cluster {
		h.await("mrkmctl ready --timeout 10s")
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	result := make(chan error, 1)
	go func() { result <- s.request(ctx, "http://10.0.0.4:8080/") }()

	loop := s.host("client").Command("bash", "-c", "exec </dev/null 2>&1\n"+rebootLoop(s))
	var output strings.Builder
	loop.Stdout = &output
	s.must(loop.Start())
	var loopErr error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		loopErr = loop.Wait()
	}()
	for _, h := range web {
		s.poll(func() error {
			select {
			case <-ended:
				t.Fatalf("the loop has ended before the reboot of %s: %v\n%s", h.Name, loopErr, &output)
			default:
			}
			if _, err := h.try("true"); err == nil {
				return fmt.Errorf("%s has not shut down", h.Name)
			}
			return nil
		})
		s.hosts.Delete(h.Name) // for ssh
		h.powerOff()
		h.powerOn()
		s.hosts.Store(h.Name, h)
	}
	<-ended
	t.Log(&output)
	s.must(loopErr)
	for _, h := range web {
		h.sh("curl -sS http://127.0.0.1/")
	}
	stop()
	s.must(<-result)
}

// rebootLoop returns the script of the manual.
func rebootLoop(s *site) string {
	page, err := os.ReadFile(filepath.Join(top, runningCluster))
	s.must(err)
	_, section, _ := strings.Cut(string(page), "## A rolling reboot")
	_, script, _ := strings.Cut(section, "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	return strings.ReplaceAll(script, "/proc/sys/kernel/random/boot_id", "/run/boot_id")
}

// request asks for a page until ctx is done, each time over a new connection. It returns the first failure.
func (s *site) request(ctx context.Context, url string) error {
	// It waits less than connect-timeout, so a request that goes to a host which is off fails.
	client := http.Client{Timeout: 2500 * time.Millisecond, Transport: &http.Transport{DialContext: s.first.lan.Dial, DisableKeepAlives: true}}
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for count := 0; ; count++ {
		response, err := client.Get(url)
		if err != nil {
			return fmt.Errorf("request %d: %w", count, err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || !strings.HasPrefix(string(body), "server-") {
			return fmt.Errorf("request %d: %q, %v", count, body, err)
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
			s.t.Logf("%d requests were served", count+1)
			return nil
		}
	}
}
