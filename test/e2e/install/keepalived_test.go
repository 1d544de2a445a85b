package install

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

// TestInstallFromKeepalived: the two hosts of examples/keepalived change over as murakumo init prints it, while a client on a
// third machine connects ten times a second.
func TestInstallFromKeepalived(t *testing.T) {
	t.Parallel()
	deb := uncompressed(t)
	s := &site{t, time.Now(), container.Start(t, "server-01"), container.Start(t, "server-02")}
	lan := connectLAN(t, s.a, s.b)
	example := filepath.Join(top(t), "examples/keepalived")
	for _, h := range []*container.Host{s.a, s.b} {
		container.Copy(t, deb, h.Path("/root/murakumo.deb"))
		for _, folder := range []string{"all", h.Name} {
			if out, err := needs.Command("cp", "-r", filepath.Join(example, folder, "keepalived"), h.Path("/etc")).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
		}
		s.sh(h, "systemctl enable --now nginx keepalived; dpkg -i /root/murakumo.deb")
	}
	s.wait(s.a, "keepalived has the address", hasVIP)
	s.wait(s.b, "it is the backup", "! "+hasVIP)
	holders := lan.watchVIP(t, s.a)
	client := startClient(t, lan)

	// The active host has to be the last one, so nothing happens there yet.
	const from = "murakumo init --from /etc/keepalived/keepalived.conf"
	s.sh(s.a, "! "+from+" && ! test -e /etc/murakumo.yml")
	// With these files a service would break, so nothing is written, and no command is printed.
	s.sh(s.b, `cd /etc/keepalived && printf '#!/bin/sh\npidof nginx || systemctl stop keepalived\n' >check && chmod +x check`)
	for edit, want := range map[string]string{
		"s|/usr/bin/pgrep nginx|/etc/keepalived/check|":                    "line 2 of /etc/keepalived/check stops keepalived",
		"s|/usr/bin/pgrep nginx|/etc/keepalived/gone|":                     `script: "/etc/keepalived/gone": no such file`,
		"$a virtual_server 10.0.0.100 80 { real_server 10.0.0.21 80 { } }": "another program has port 80",
	} {
		out := s.sh(s.b, "cd /etc/keepalived && sed '"+edit+"' keepalived.conf >copy && ! murakumo init --from copy 2>&1 && ! test -e /etc/murakumo.yml -o -e /etc/murakumo.key")
		if !strings.Contains(out, want) || strings.Contains(out, "disable --now") {
			t.Errorf("after %s, init has to name %q and no change-over:\n%s", edit, want, out)
		}
	}
	out := s.sh(s.b, from)
	if docs, err := os.ReadFile(filepath.Join(top(t), "docs/start/migration.md")); err != nil || !strings.Contains(string(docs), "# "+from+"\n"+out+"```") {
		t.Errorf("docs/start/migration.md shows another output (%v)", err)
	}
	s.sh(s.b, "! systemctl is-active murakumo && ! systemctl is-enabled murakumo")
	readme, err := os.ReadFile(example + "/README.md")
	if err != nil {
		t.Fatal(err)
	}
	// next returns a command that was recommended, and that the README has, too.
	next := func(h *container.Host, words string) string {
		t.Helper()
		c := command(t, out, words)
		if !strings.Contains(string(readme), h.Name+"# "+c+"\n") {
			t.Errorf("examples/keepalived/README.md lacks %s on %s", c, h.Name)
		}
		return c
	}
	s.sh(s.b, next(s.b, "mrkmctl configtest"))
	key := strings.TrimSpace(s.sh(s.b, "cat /etc/murakumo.key"))
	s.wait(s.b, "its ten seconds are over", "journalctl -u murakumo | grep 'acts alone'")
	s.wait(s.b, "it could take the address", "mrkmctl why web | grep 'another machine has 10.0.0.100'")
	// The name of an instance is local: the address decides.
	s.sh(s.a, "cd /etc/keepalived && sed 's/instance web/instance VI_MASTER/' keepalived.conf >copy && echo "+key+
		" | murakumo init --join 10.0.0.2 --from copy && grep 'name: web$' /etc/murakumo.yml && rm /etc/murakumo.yml /etc/murakumo.key")
	out = s.sh(s.a, "echo "+key+" | "+next(s.a, "murakumo init"))
	s.sh(s.a, next(s.a, "mrkmctl configtest"))

	s.wait(s.a, "the better host has the address again", hasVIP+" && mrkmctl list web | grep Standby")
	s.wait(s.a, "its script knows", "tail -n 1 /var/log/keepalived-states | grep 'INSTANCE web MASTER 150'")
	s.sh(s.a, "ip address show label eth0:web | grep 10.0.0.100")
	s.sh(s.b, "tail -n 1 /var/log/keepalived-states | grep 'INSTANCE web BACKUP 100'")
	for _, h := range []*container.Host{s.a, s.b} {
		want, err := os.ReadFile(filepath.Join(example, h.Name, "murakumo.yml"))
		if got := s.sh(h, "cat /etc/murakumo.yml"); err != nil || got != string(want) {
			t.Errorf("examples/keepalived has another murakumo.yml of %s (%v)", h.Name, err)
		}
	}
	more(t, &client.served, "connections")
	lost := time.Duration(client.lost.Load())
	t.Logf("without service: %v", lost)
	// A standby that waits asks twice a second whether the address is free, and needs 0.2 s to be certain. The machine of
	// make test may be busy with other things.
	if needs.Soak() && lost > time.Second+2*connectEvery {
		t.Errorf("clients were without service for %v", lost)
	}
	if got, want := holders(), []string{"server-01", "", "server-02", "", "server-01"}; !slices.Equal(got, want) {
		t.Errorf("the hosts with the address were %q, want %q", got, want)
		for _, h := range []*container.Host{s.a, s.b} {
			s.sh(h, "journalctl --no-pager --output short-precise --unit keepalived --unit murakumo")
		}
	}

	s.sh(s.b, "sed -i 's|check: .*|check: /etc/keepalived/check|' /etc/murakumo.yml && systemctl reload murakumo")
	s.wait(s.a, "the doctor finds the old script", "(mrkmctl doctor || true) | grep 'stops keepalived'")
}

// command returns the command in the output of murakumo init that begins with these words.
func command(t *testing.T, out, words string) string {
	t.Helper()
	_, line, found := strings.Cut(out, "\n  "+words)
	if !found {
		t.Fatalf("no %s is recommended", words)
	}
	line, _, _ = strings.Cut(line, "\n")
	return words + line
}

// client connects to the virtual IP ten times a second.
type client struct {
	served atomic.Int64 // connections
	lost   atomic.Int64 // the time without service, as a time.Duration
}

const connectEvery = 100 * time.Millisecond

func startClient(t *testing.T, l *lan) *client {
	c, last := new(client), time.Now()
	failed := false
	repeat(t, connectEvery, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, connectEvery)
		defer cancel()
		conn, err := l.Dial(ctx, "tcp", "10.0.0.100:80")
		if err != nil {
			failed = true
			return
		}
		conn.Close()
		if failed {
			c.lost.Add(int64(time.Since(last) - connectEvery))
		}
		failed, last = false, time.Now()
		c.served.Add(1)
	})
	return c
}
