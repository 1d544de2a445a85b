package e2e

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestRenamedService: a reload renames a service by mistake. Its client asks a host that has never had it.
func TestRenamedService(t *testing.T) {
	parallel(t)
	l, bin := newLab(t), binaries(t)
	app, resolver := l.addHost(t, "app", "10.0.0.11", "master", bin), l.addHost(t, "resolver", "10.0.0.12", "master", bin)
	configure := func(h *host, alias string) string {
		file := filepath.Join(h.dir, "murakumo.yml")
		write(t, file, fmt.Sprintf(`
auth-key: a key of this test alone
host: %s, %s
initial-nodes: 10.0.0.11, 10.0.0.12
domain: corp.example
domain-owned: true
socket: %s
working-dir: %s
alias: [{name: %s}]
`, h.addr, h.name, h.socket(), h.dir, alias), 0o600)
		return file
	}
	for h, alias := range map[*host]string{app: "api", resolver: "other"} {
		h.daemon = start(t, t, "murakumo", h.outPath(), in(h.ns, filepath.Join(bin, "murakumo"), "-c", configure(h, alias)))
	}
	rename := func(alias string) {
		configure(app, alias)
		must(t, app.daemon.cmd.Process.Signal(syscall.SIGHUP))
	}
	mrkmctl := func(args ...string) string {
		out, _ := in(app.ns, append([]string{filepath.Join(bin, "mrkmctl"), "--socket", app.socket()}, args...)...).CombinedOutput()
		return string(out)
	}
	expect := func(code, status string) {
		t.Helper()
		wait(t, code, settle, func() string {
			out, _ := in(l.bridge, "dig", "@"+resolver.addr, "api.corp.example").CombinedOutput()
			return cmp.Or(contains(string(out), code), contains(mrkmctl("status"), status))
		})
	}
	const warning = "queries come to resolver for api, which no longer resolves"
	expect("NOERROR", "OK: ")
	wait(t, "the first look of the daemon", settle, func() string { // a service that is gone by then has no history
		journal, _ := os.ReadFile(filepath.Join(app.dir, "lib/murakumo/journal.jsonl"))
		return contains(string(journal), `"names":["api"]`)
	})
	rename("apii")
	expect("NXDOMAIN", warning)
	wait(t, "why", settle, func() string { return contains(mrkmctl("why", "api.corp.example"), warning) })
	wait(t, "the command of the remedy", settle, func() string {
		return contains(mrkmctl("why", "api", "--since", "24h"), "no host publishes api any more")
	})
	rename("api")
	expect("NOERROR", "OK: ")
}
