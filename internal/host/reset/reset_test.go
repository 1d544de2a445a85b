package reset

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNeverInContainer has a procfs of plain files, and no system call. It must never use ThisMachine.
func TestNeverInContainer(t *testing.T) {
	own, other := t.TempDir(), t.TempDir()
	for _, c := range []struct {
		name, namespace, firstRoot string
		refusal                    string // "": it resets
	}{
		{"the machine", firstPIDNamespace, own, ""},
		{"a container", "pid:[4026532301]", own, "PID namespace of its own"},
		{"a container with the PIDs of the machine", firstPIDNamespace, other, "its root directory"},
		{"an unknown namespace", "", own, "may run in a container"},
		{"a hidden init", firstPIDNamespace, "", "may run in a container"},
	} {
		rebooted := false
		m := Machine{proc: t.TempDir(), reboot: func() error { rebooted = true; return nil }}
		trigger := filepath.Join(m.proc, "sysrq-trigger")
		err := os.WriteFile(trigger, nil, 0o600)
		for link, to := range map[string]string{"self/ns/pid": c.namespace, "self/root": own, "1/root": c.firstRoot} {
			if link = filepath.Join(m.proc, link); to != "" {
				err = errors.Join(err, os.MkdirAll(filepath.Dir(link), 0o700), os.Symlink(to, link))
			}
		}
		if err != nil {
			t.Fatal(err)
		}

		err = m.Reset()
		written, _ := os.ReadFile(trigger)
		if c.refusal == "" && (string(written) != "b" || !rebooted) {
			t.Errorf("%s: SysRq got %q, rebooted: %v, %v", c.name, written, rebooted, err)
		}
		if c.refusal != "" && (len(written) > 0 || rebooted || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: SysRq got %q, rebooted: %v, %v; want a refusal with %q", c.name, written, rebooted, err, c.refusal)
		}
	}
}
