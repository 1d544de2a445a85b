package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/compat"
	"murakumo/internal/testkit/needs"
)

// TestTooOldRelease: a host that has skipped the last release names the host that is too old, and both remedies work.
func TestTooOldRelease(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	needs.Root(t)
	tooOld, last, present := binariesOf(t, compat.Releases[len(compat.Releases)-2]), binariesOf(t, compat.Last()), binaries(t)
	l := newLab(t)
	a, b := l.addHost(t, "server-01", "10.0.0.11", "master", tooOld), l.addHost(t, "server-02", "10.0.0.12", "backup", tooOld)
	all := []*host{a, b}
	for _, h := range all {
		alias := fmt.Sprintf("alias: [{name: web, priority: $PRIORITY, vip: %s/24}]\n", vip)
		write(t, filepath.Join(h.dir, "murakumo.yml"), h.expand(twinConfig+alias), 0o600)
	}
	t.Cleanup(func() {
		if t.Failed() || *dump {
			a.dump(t)
			b.dump(t)
		}
	})
	run := func(h *host, bin, command string) {
		h.bin = bin
		h.control(t, command)
	}
	warning := "a release before " + compat.Last().Name + " runs on server-02"
	worksTogether := func(what string) {
		observe(t, all).wait(t, what, settle)
		a.says(t, "server-02 … with version", "why", "server-02") // so its facts count
		if status := a.mrkmctl(t, "status"); strings.Contains(status, warning) {
			t.Errorf("%s:\n%s", what, status)
		}
	}
	run(a, tooOld, "start")
	run(b, tooOld, "start")
	observe(t, all).wait(t, "the start", settle)

	run(a, present, "restart")
	a.says(t, warning, "status")
	t.Log(a.says(t, warning+" … Upgrade through "+compat.Last().Name, "doctor"))
	run(b, last, "restart")
	worksTogether("beside the last release")

	run(b, tooOld, "restart")
	a.says(t, warning, "status")
	run(a, tooOld, "restart")
	run(b, tooOld, "stop")
	run(a, tooOld, "stop")
	run(a, present, "start")
	run(b, present, "start")
	worksTogether("after all daemons were stopped")
}
