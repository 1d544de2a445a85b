package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// lossyDisk is an ext4 that loses what was not synced when its power fails. Its image is in memory.
//
// The kernel frees its loop device with the last mount, and the mounts end with the sandbox. So
// nothing stays in use, however the test ends. If no device is free, the kernel adds one and keeps
// it for the next user, as with mount -o loop.
type lossyDisk struct {
	dir     string   // has the image, the device files and the root of the file system
	folders []string // each shows one directory of the disk

	loopFlags uint32 // further flags of the loop device
}

// newLossyDisk puts folders on one new disk. They keep their paths and their content.
func newLossyDisk(t *testing.T, folders ...string) *lossyDisk {
	t.Helper()
	needs.Root(t)
	k := &lossyDisk{dir: t.TempDir(), folders: folders}
	control, err := k.openLoopControl()
	if err != nil {
		t.Skip(needs.LeftOut + "disks that lose unsynced writes (they need loop devices)")
	}
	control.Close()
	content := filepath.Join(k.dir, "content")
	must(t, os.Mkdir(content, 0o755))
	for i, folder := range folders {
		run(t, "mv", folder, filepath.Join(content, strconv.Itoa(i)))
	}
	run(t, "mkfs.ext4", "-q", "-m", "0", "-J", "size=16", "-E", "lazy_journal_init=1", "-d", content, k.image(), "2G")
	must(t, os.RemoveAll(content))
	t.Cleanup(func() { _ = k.unmount() }) // a test that has failed can leave it unmounted
	k.mount(t)
	return k
}

func (k *lossyDisk) image() string { return filepath.Join(k.dir, "image") }
func (k *lossyDisk) root() string  { return filepath.Join(k.dir, "root") }
func (k *lossyDisk) saved() string { return filepath.Join(k.dir, "snapshot") }

func (k *lossyDisk) ballast() string { return filepath.Join(k.root(), "ballast") }

// fill takes all free blocks. It writes none of them, so the image does not grow.
func (k *lossyDisk) fill(t *testing.T) {
	t.Helper()
	ballast, err := os.OpenFile(k.ballast(), os.O_CREATE|os.O_WRONLY, 0o600)
	must(t, err)
	defer ballast.Close()
	const moreThanAll = 1 << 40
	if err := unix.Fallocate(int(ballast.Fd()), 0, 0, moreThanAll); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
}

// empty frees what fill has taken. A removal would not: a process that another test is starting can
// still have the file open. ext4 hands the blocks out again only after a commit of its journal.
func (k *lossyDisk) empty(t *testing.T) {
	t.Helper()
	ballast, err := os.OpenFile(k.ballast(), os.O_WRONLY|os.O_TRUNC, 0)
	must(t, err)
	must(t, errors.Join(ballast.Sync(), ballast.Close(), os.Remove(k.ballast())))
}

// sync writes everything to the disk, as the kernel does after half a minute.
func (k *lossyDisk) sync(t *testing.T) {
	t.Helper()
	run(t, "sync", "--file-system", k.root())
}

// losePower drops what was not synced, and mounts the rest again. No process may use the disk.
func (k *lossyDisk) losePower(t *testing.T) {
	t.Helper()
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	root, err := os.Open(k.root())
	must(t, err)
	must(t, errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), shutDown, withoutFlush), root.Close()))
	must(t, k.unmount())
	k.mount(t)
}

// snapshot saves the whole disk. No process may write meanwhile: a freeze of the file system would
// ensure that, but would outlive a kill -9 of the test.
func (k *lossyDisk) snapshot(t *testing.T) {
	t.Helper()
	k.sync(t)
	run(t, "cp", "--sparse=always", k.image(), k.saved())
}

// setBack replaces the disk by its snapshot. No process may use the disk.
func (k *lossyDisk) setBack(t *testing.T) {
	t.Helper()
	must(t, k.unmount())
	must(t, os.Rename(k.saved(), k.image()))
	k.mount(t)
}

func (k *lossyDisk) mount(t *testing.T) {
	t.Helper()
	var device *os.File
	must(t, needs.Poll(func() (err error) {
		device, err = k.attach()
		return err
	}))
	defer device.Close()
	must(t, os.Mkdir(k.root(), 0o755))
	must(t, unix.Mount(device.Name(), k.root(), "ext4", 0, "noinit_itable"))
	for i, folder := range k.folders {
		must(t, os.Mkdir(folder, 0o755))
		must(t, unix.Mount(filepath.Join(k.root(), strconv.Itoa(i)), folder, "", unix.MS_BIND, ""))
	}
}

// unmount also removes the mount points. That ends the copies of the mounts which the processes of
// other hosts have in their namespaces.
func (k *lossyDisk) unmount() (err error) {
	for _, point := range append([]string{k.root()}, k.folders...) {
		err = errors.Join(err, unix.Unmount(point, unix.MNT_DETACH), os.Remove(point))
	}
	return err
}

// attach returns a loop device with the image. It fails while the last device still has the image,
// and if another program takes the free device first: the kernel never replaces the file of a device.
func (k *lossyDisk) attach() (*os.File, error) {
	const loopMajor = 7
	image, err := os.OpenFile(k.image(), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer image.Close()
	if err := unix.Flock(int(image.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil { // the device inherits the lock
		return nil, fmt.Errorf("%s is still in use: %w", k.image(), err)
	}
	control, err := k.openLoopControl()
	if err != nil {
		return nil, err
	}
	defer control.Close()
	free, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
	if err != nil {
		return nil, fmt.Errorf("find a free loop device: %w", err)
	}
	device, err := k.openDevice("loop", unix.S_IFBLK, unix.Mkdev(loopMajor, uint32(free)))
	if err != nil {
		return nil, err
	}
	config := unix.LoopConfig{Fd: uint32(image.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR | k.loopFlags}}
	if err := unix.IoctlLoopConfigure(int(device.Fd()), &config); err != nil {
		device.Close()
		return nil, fmt.Errorf("attach loop device %d: %w", free, err)
	}
	return device, nil
}

func (k *lossyDisk) openLoopControl() (*os.File, error) {
	const miscMajor, controlMinor = 10, 237
	return k.openDevice("loop-control", unix.S_IFCHR, unix.Mkdev(miscMajor, controlMinor))
}

// openDevice makes a device file and opens it. The /dev of the sandbox has no loop devices.
func (k *lossyDisk) openDevice(name string, kind uint32, number uint64) (*os.File, error) {
	path := filepath.Join(k.dir, name)
	if err := errors.Join(os.RemoveAll(path), unix.Mknod(path, kind|0o600, int(number))); err != nil {
		return nil, fmt.Errorf("make %s: %w", path, err)
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// TestLossyDisk: a synced file survives a power failure, and an unsynced one does not. A snapshot
// sets all folders of the disk back. A full disk takes no file.
func TestLossyDisk(t *testing.T) {
	parallel(t)
	data, state := t.TempDir(), t.TempDir()
	has := func(file string) bool {
		text, _ := os.ReadFile(file) // it may be lost
		return string(text) == "row"
	}
	write(t, data+"/first", "row", 0o644)
	disk := newLossyDisk(t, data, state)

	// Any program of the machine can sync all disks in between, so the loss may need another attempt.
	until(t, "an unsynced file is lost", settle, func() string {
		folder, err := os.MkdirTemp(data, "")
		must(t, err)
		write(t, folder+"/synced", "row", 0o644)
		write(t, folder+"/unsynced", "row", 0o644)
		run(t, "sync", folder+"/synced", folder, data) // fsync of each
		disk.losePower(t)
		if !has(folder + "/synced") {
			t.Fatal("a synced file is lost")
		}
		return either(has(folder+"/unsynced"), "it has survived")
	})

	disk.snapshot(t)
	write(t, data+"/later", "row", 0o644)
	write(t, state+"/later", "row", 0o644)
	disk.sync(t)
	disk.setBack(t)
	if has(data+"/later") || has(state+"/later") {
		t.Error("a file from after the snapshot is still there")
	}
	if !has(data + "/first") {
		t.Error("a file from before the snapshot is lost")
	}

	disk.fill(t)
	if err := os.WriteFile(data+"/more", make([]byte, 1<<16), 0o644); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("writing to a full disk: %v", err)
	}
	disk.empty(t)
	write(t, data+"/more", "row", 0o644)
}
