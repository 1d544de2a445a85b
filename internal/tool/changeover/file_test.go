package changeover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/config/setup/keepalived"
	"murakumo/internal/testkit/needs"
)

// translated returns the translation of a file for this machine.
func translated(path string) (keepalived.Translation, error) {
	file, err := Read(context.Background(), path)
	if err != nil {
		return keepalived.Translation{}, err
	}
	return file.Translate(ThisHost(nil))
}

// A program that listens on all addresses has the port of a virtual IP, too.
func TestIsTaken(t *testing.T) {
	if !needs.OwnNetwork(t) {
		return
	}
	for _, at := range []string{"0.0.0.0:80", "127.0.0.1:81"} {
		l, err := net.Listen("tcp4", at)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}
	all, one := netip.MustParseAddrPort("10.0.0.100:80"), netip.MustParseAddrPort("10.0.0.100:81")
	if got := []bool{isTaken(all, false), isTaken(all, true), isTaken(one, false)}; !slices.Equal(got, []bool{true, false, false}) {
		t.Errorf("the same port, that of UDP, and one at another address: got %v", got)
	}
	// A second init ignores the listeners of the daemon, and still sees the server beside them.
	taken := ThisHost(&config.Config{Proxies: []config.Proxy{{Listen: all}, {Listen: one}}}).Taken
	if server := netip.MustParseAddrPort("127.0.0.1:81"); taken(all, false) || !taken(server, false) {
		t.Errorf("with a daemon: its listener counts %v, the server %v", taken(all, false), taken(server, false))
	}
}

func TestReadKeepalived(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"keepalived.conf": "include conf.d/*.conf\n",
		"conf.d/web.conf": "vrrp_instance web {\n  unicast_peer { 10.0.0.2 10.0.0.3 }\n  virtual_ipaddress { 10.0.0.100/24 }\n}\n",
		"hosts":           "10.0.0.1 server-1\n",
		"template.conf":   "vrrp_instance web {\n  virtual_ipaddress { VIP/24 }\n}\n",
	} {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	tr, err := translated(filepath.Join(dir, "keepalived.conf"))
	if err != nil || !strings.Contains(tr.Text, "vip: 10.0.0.100/24 exact\n") {
		t.Fatalf("got %v\n%s", err, tr.Text)
	}
	if got := fmt.Sprint(tr.Peers); got != "[10.0.0.2 10.0.0.3]" {
		t.Errorf("the peers: got %s", got)
	}
	if _, err := translated(filepath.Join(dir, "hosts")); err == nil || !strings.Contains(err.Error(), "no vrrp_instance") {
		t.Errorf("another file: got %v", err)
	}
	if _, err := translated(filepath.Join(dir, "template.conf")); err == nil || !strings.Contains(err.Error(), "template.conf:2: VIP/24: is no address") {
		t.Errorf("a template: got %v", err)
	}
}

// A file that is too large is refused before it is read, and a long definition is not copied for each of its lines.
func TestKeepalivedLimits(t *testing.T) {
	dir := t.TempDir()
	file, large := filepath.Join(dir, "keepalived.conf"), filepath.Join(dir, "large")
	if err := errors.Join(os.WriteFile(large, nil, 0o600), os.Truncate(large, 2<<30)); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"include large\n": "are larger than 4 MiB: is it right to include " + large,
		"#" + strings.Repeat("x", 1<<20) + "\ninclude keepalived.conf\n": "are larger than 4 MiB",
		"$a=x \\\n" + strings.Repeat("y \\\n", 30_000) + "z\n":           "has no vrrp_instance",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := translated(file)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), want) || used > 200<<20 {
			t.Errorf("%.20q: %.200v, with %d MiB; want %s", text, err, used>>20, want)
		}
	}
	if _, err := translated(large); err == nil || !strings.Contains(err.Error(), "larger than 4 MiB") {
		t.Errorf("the file itself: %v", err)
	}
}
