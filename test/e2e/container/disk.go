package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// shareMounts lets an unmount reach units with PrivateTmp. systemd does that only outside of a container.
const shareMounts = "mount --make-rshared /"

// Disk is a loop device with an empty ext4. Each host has its own, so two mounts of "the same" disk damage nothing.
type Disk struct {
	name string // such as loop3
}

// AddDisk attaches a disk to a host as /dev/NAME, also after each Reboot. It ends with the test.
func (h *Host) AddDisk(t *testing.T, name string) *Disk {
	t.Helper()
	dir := t.TempDir()
	image := filepath.Join(dir, "image")
	if out, err := needs.Command("mkfs.ext4", "-q", image, "16M").CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	loop, err := attach(image, dir)
	for errors.Is(err, unix.EBUSY) { // another test was faster
		loop, err = attach(image, dir)
	}
	if err != nil {
		t.Fatal("no loop device: " + err.Error())
	}
	t.Cleanup(func() { loop.Close() })
	for _, folder := range []string{h.Path("/dev"), "/proc/" + h.disk + "/root/mnt/dev"} {
		if out, err := needs.Command("cp", "-a", loop.Name(), filepath.Join(folder, name)).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	if out, err := h.Command("sh", "-c", shareMounts).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return &Disk{name: filepath.Base(loop.Name())}
}

// IsMounted reports whether the kernel has the file system, in whichever namespace, and also after a lazy unmount.
func (d *Disk) IsMounted() bool {
	_, err := os.Stat("/sys/fs/ext4/" + d.name)
	return err == nil
}

// attach attaches an image to a free loop device, whose node it makes in a folder. The kernel
// detaches it when its last user has ended, so nothing stays behind after a kill.
func attach(image, dir string) (*os.File, error) {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()
	number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("loop%d", number)
	numbers, err := os.ReadFile("/sys/block/" + name + "/dev")
	if err != nil {
		return nil, err
	}
	var major, minor uint32
	if _, err := fmt.Sscanf(string(numbers), "%d:%d", &major, &minor); err != nil {
		return nil, err
	}
	node := filepath.Join(dir, name)
	if err := unix.Mknod(node, unix.S_IFBLK|0o600, int(unix.Mkdev(major, minor))); err != nil && err != unix.EEXIST {
		return nil, err
	}
	backing, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer backing.Close()
	loop, err := os.OpenFile(node, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	config := unix.LoopConfig{Fd: uint32(backing.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	if err := unix.IoctlLoopConfigure(int(loop.Fd()), &config); err != nil {
		loop.Close()
		return nil, err
	}
	return loop, nil
}
