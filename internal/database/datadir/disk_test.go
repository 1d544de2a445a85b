package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// TestMissingDisk: the mount point of a disk is an empty directory when the disk is missing.
func TestMissingDisk(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	disk := filepath.Join(dir, "my disk")
	if err := os.Mkdir(disk, 0o755); err != nil {
		t.Fatal(err)
	}
	escaped := strings.ReplaceAll(disk, " ", `\040`)
	root, mounted := "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n", "36 22 8:2 / "+escaped+" rw - ext4 /dev/sdb1 rw\n"
	for _, x := range []struct{ text, mounts, path, want string }{
		{"/dev/sda1 / ext4 defaults 0 1\nUUID=1 " + escaped + " ext4 nofail 0 2\n", root, disk, disk},
		{"UUID=1 " + escaped + " ext4 nofail 0 2\n", root, disk + "/mysql", disk},
		{"UUID=1 " + escaped + " ext4 nofail 0 2\n", root + mounted, disk, ""},
		{"UUID=1 " + escaped + " ext4 nofail 0 2\n", root, disk + "2", ""},
		{"UUID=1 " + escaped + " ext4 nofail,noauto 0 2\n", root, disk, ""},
		{"# UUID=1 " + escaped + " ext4 nofail 0 2\n\nUUID=2 none swap sw 0 0\n", root, disk, ""},
		{"[Mount]\nWhat=/dev/sdb1\nWhere=" + disk + "\n", root, disk, disk},
	} {
		if got := findMissing(x.path, mountPoints(x.text), x.mounts); got != x.want {
			t.Errorf("%s with\n%s%sis on the missing disk %q, want %q", x.path, x.text, x.mounts, got, x.want)
		}
	}
}

// TestEarlierFiles: the data were moved to a disk of their own, and the earlier files are still
// below its mount point. They do not count when the disk is missing.
func TestEarlierFiles(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	f := &Dir{Path: filepath.Join(dir, "data"), StateDir: dir}
	defer func(path string) { fstabFile = path }(fstabFile)
	fstabFile = filepath.Join(dir, "fstab")
	if err := errors.Join(os.Mkdir(f.Path, 0o755), os.WriteFile(fstabFile, []byte("UUID=1 "+f.Path+" ext4 nofail 0 2\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := f.ExpectDisk(); err != nil {
		t.Errorf("the disk was never there: %v", err)
	}
	if err := unix.Mount("tmpfs", f.Path, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	there := f.RecordDisk()
	if err := errors.Join(there, unix.Unmount(f.Path, unix.MNT_DETACH)); err != nil {
		t.Fatal(err)
	}
	if err := f.ExpectDisk(); err == nil || !strings.Contains(err.Error(), "run mount "+f.Path) {
		t.Errorf("the disk is missing: %v", err)
	}
}

// TestLinkToMissingDisk: the data directory is a link to a directory on a disk of its own, and that
// is missing. A copy would fill the disk of the system.
func TestLinkToMissingDisk(t *testing.T) {
	dir := t.TempDir()
	disk, f := filepath.Join(dir, "disk"), &Dir{Path: filepath.Join(dir, "data"), StateDir: dir}
	defer func(path string) { fstabFile = path }(fstabFile)
	fstabFile = filepath.Join(dir, "fstab")
	if err := errors.Join(os.Mkdir(disk, 0o755), os.Symlink("disk/mysql", f.Path), os.WriteFile(fstabFile, []byte("UUID=1 "+disk+" ext4 nofail 0 2\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	expect := func(what string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "run mount "+disk) {
			t.Errorf("%s: %v", what, err)
		}
	}
	expect("the link leads nowhere", f.CheckDisk())
	if err := os.Mkdir(filepath.Join(disk, "mysql"), 0o755); err != nil {
		t.Fatal(err)
	}
	expect("it leads to an empty folder", f.CheckDisk())
	expect("a copy", f.MakeRoom())
}
