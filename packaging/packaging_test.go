package packaging

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// analyze runs systemd-analyze, which works without a running systemd, and returns its output.
func analyze(t *testing.T, args ...string) string {
	t.Helper()
	needs.Program(t, "systemd-analyze", "systemd")
	var output bytes.Buffer
	cmd := needs.Command("systemd-analyze", args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	if err := cmd.Run(); err != nil {
		t.Errorf("%s: %v\n%s", cmd, err, &output)
	}
	return output.String()
}

// unit writes the unit and these drop-ins below a temporary root.
func unit(t *testing.T, dropIns ...string) (root string) {
	t.Helper()
	root = t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(root, "etc/systemd/system", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("murakumo.service", Unit)
	for _, name := range dropIns {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		write("murakumo.service.d/"+name, string(text))
	}
	return root
}

var exposure = regexp.MustCompile(`Overall exposure level for murakumo.service: ([0-9.]+)`)

// dropIns are the sets of drop-ins that the manual describes.
var dropIns = [][]string{nil, {"hardened.conf"}, {"hardened.conf", "vip.conf"}}

// systemd rates the exposure of the hardened unit at 2.0 or less.
func TestHardened(t *testing.T) {
	for _, names := range dropIns[1:] {
		output := analyze(t, "--root="+unit(t, names...), "--offline=true", "security", "murakumo.service")
		m := exposure.FindStringSubmatch(output)
		if m == nil {
			t.Fatalf("no level in:\n%s", output)
		}
		if level, err := strconv.ParseFloat(m[1], 64); err != nil || level > 2.0 {
			t.Errorf("%s: exposure %s:\n%s", names, m[1], output)
		}
	}
}

// systemd accepts each line of all files.
func TestUnit(t *testing.T) {
	for _, names := range dropIns {
		file := filepath.Join(unit(t, names...), "etc/systemd/system/murakumo.service")
		// systemd requires that the programs exist.
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte(Program), []byte("/bin/true")), []byte(Control), []byte("/bin/true"))
		if err := os.WriteFile(file, text, 0o644); err != nil {
			t.Fatal(err)
		}
		if output := analyze(t, "verify", "--recursive-errors=no", file); strings.Contains(output, "murakumo") {
			t.Errorf("%s:\n%s", names, output)
		}
	}
}

// systemd restarts the daemon after exit status 2, which a Go program has after a panic and after the
// watchdog's SIGABRT.
func TestComesBack(t *testing.T) {
	for line := range strings.Lines(Unit) {
		if never, ok := strings.CutPrefix(line, "RestartPreventExitStatus="); ok {
			if slices.Contains(strings.Fields(never), "2") {
				t.Errorf("no restart after a panic: %s", line)
			}
			return
		}
	}
	t.Error("systemd restarts a node that was removed from the cluster")
}
