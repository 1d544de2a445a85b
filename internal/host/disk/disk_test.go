package disk

import "testing"

// Real devices are in TestDisks of test/e2e.

func TestPathOf(t *testing.T) {
	for source, want := range map[string]string{
		"/dev/drbd0":          "/dev/drbd0",
		"UUID=0a-1b":          "/dev/disk/by-uuid/0a-1b",
		`LABEL="my data/ä"`:   `/dev/disk/by-label/my\x20data\x2fä`,
		"PARTLABEL=../../sda": `/dev/disk/by-partlabel/..\x2f..\x2fsda`,
		"LABEL=":              "",
		"/srv/www":            "",
		"tmpfs":               "",
		"server:/dev/export":  "",
	} {
		if got := PathOf(source); got != want {
			t.Errorf("%s is the device %q, want %q", source, got, want)
		}
	}
}

func TestNoBlockDevice(t *testing.T) {
	var devices Devices
	for _, path := range []string{"/dev/absent", "/dev/null", t.TempDir()} {
		if number, err := devices.Number(path), devices.ProveFree(t.Context(), path); number != 0 || err != nil {
			t.Errorf("%s has the number %d, and is not free: %v", path, number, err)
		}
	}
}
