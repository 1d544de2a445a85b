package disk

import (
	"errors"
	"testing"

	"murakumo/internal/testkit/needs"
	"murakumo/test/e2e/container"
)

func TestRealDevice(t *testing.T) {
	needs.Long(t)
	host := container.Start(t, "server-01")
	host.AddDisk(t, "shared")
	var devices Devices
	for _, step := range []struct {
		script string
		want   error
	}{
		{"mount /dev/shared /srv", ErrBusy},
		{"mount --bind /srv /mnt; umount /srv", ErrBusy},
		{"umount /mnt", nil},
		{"mount /dev/shared /srv; systemd-run -p Type=exec -p WorkingDirectory=/srv --unit shell sleep infinity; umount --lazy /srv", ErrBusy},
		{"systemctl stop shell", nil},
	} {
		if out, err := host.Command("sh", "-ec", step.script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", step.script, err, out)
		}
		if err := devices.ProveFree(t.Context(), host.Path("/dev/shared")); !errors.Is(err, step.want) {
			t.Errorf("after %s: %v, want %v", step.script, err, step.want)
		}
	}
}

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
