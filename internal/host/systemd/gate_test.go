package systemd

import "testing"

// TestGateOfUnit: only the start of a package's server is skipped. Other units may be a disk that somebody needs.
func TestGateOfUnit(t *testing.T) {
	for _, unit := range []struct {
		id, kind, file string
		isSkipped      bool
	}{
		{"nginx.service", "forking", "/lib/systemd/system/nginx.service", true},
		{"old.service", "forking", "/run/systemd/generator.late/old.service", true},
		{"fuse.service", "simple", "/etc/systemd/system/fuse.service", false},
		{"drbd-promote@r0.service", "oneshot", "/usr/lib/systemd/system/drbd-promote@.service", false},
		{"srv.mount", "ext4", "/usr/lib/systemd/system/srv.mount", false},
	} {
		p := Properties{"Id": unit.id, "Type": unit.kind, "FragmentPath": unit.file, "LoadState": "loaded"}
		if p.isPackagedServer() != unit.isSkipped {
			t.Errorf("%s is skipped: %v", unit.id, !unit.isSkipped)
		}
	}
}
