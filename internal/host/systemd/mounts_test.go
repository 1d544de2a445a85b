package systemd

import (
	"os"
	"path/filepath"
	"testing"
)

// TestSourceOfBindMount: the boot wants such a mount, and must not make the device behind it one of each host.
func TestSourceOfBindMount(t *testing.T) {
	file := filepath.Join(t.TempDir(), "export.mount")
	if err := os.WriteFile(file, []byte("[Mount]\nWhat=/srv/share\nWhere=/export\nOptions=bind\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	p := Properties{"Id": "export.mount", "ActiveState": "active", "What": "/dev/sdb1", "FragmentPath": file}
	if got := p.mount().Source; got != "/srv/share" {
		t.Errorf("the source is %q", got)
	}
}
