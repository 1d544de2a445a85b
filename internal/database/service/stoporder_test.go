package service

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// At shutdown, systemd stops active units in the reverse of their order.
func TestDaemonStopsFirst(t *testing.T) {
	f := newFakeSystemd(t)
	order := func() error { return orderStop(t.Context(), "murakumo.service", "db@1.service", string(f)) }
	target := filepath.Join(string(f), "murakumo-before-db-1.target")
	isActive := func() bool {
		_, err := os.Stat(target + ".active")
		return err == nil
	}
	if err := order(); err != nil || !isActive() {
		t.Fatalf("the target is not active: %v", err)
	}
	text, err := os.ReadFile(target)
	for _, want := range []string{"Before=murakumo.service", "After=db@1.service network.target"} {
		if !slices.Contains(strings.Split(string(text), "\n"), want) {
			t.Errorf("the target lacks %q: %v\n%s", want, err, text)
		}
	}

	t.Log("an operator orders the server after the daemon, so the target would close a cycle")
	f.write(t, "murakumo.service", "Before=db@1.service")
	if err := order(); err == nil || isActive() {
		t.Errorf("the target is active: %t, error: %v", isActive(), err)
	}
}
