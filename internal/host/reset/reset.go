// Package reset resets this machine at once, as its watchdog would: nothing is synced or unmounted.
//
// Only the main package of the daemon may use [ThisMachine]. Tests get a fake, and those with a real
// reset run in the guests of test/e2e/guests.
package reset

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// firstPIDNamespace is the namespace in which the kernel starts init. Its number is PROC_PID_INIT_INO of Linux.
const firstPIDNamespace = "pid:[4026531836]"

// Machine is the machine of this process.
type Machine struct {
	proc   string       // where procfs is mounted
	reboot func() error // the system call
}

// ThisMachine returns the real one.
func ThisMachine() Machine {
	return Machine{proc: "/proc", reboot: func() error { return unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART) }}
}

// MayReset returns nil if it is proved that this process runs on the machine itself, and not in a
// container. It reads only procfs.
func (m Machine) MayReset() error {
	namespace, err := os.Readlink(filepath.Join(m.proc, "self/ns/pid"))
	if err != nil {
		return fmt.Errorf("the daemon may run in a container: %w", err)
	}
	if namespace != firstPIDNamespace {
		return errors.New("the daemon runs in a container: it has a PID namespace of its own")
	}
	own, ownErr := m.rootOf("self")
	first, firstErr := m.rootOf("1")
	if err := errors.Join(ownErr, firstErr); err != nil {
		return fmt.Errorf("the daemon may run in a container: %w", err)
	}
	if own != first { // as with docker run --pid=host
		return errors.New("the daemon runs in a container: its root directory is not that of the machine")
	}
	return nil
}

// directory identifies one on this machine.
type directory struct {
	major, minor uint32
	inode        uint64
}

// rootOf returns the root directory of a process. It does not ask the server of a network file system.
func (m Machine) rootOf(process string) (directory, error) {
	path := filepath.Join(m.proc, process, "root")
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &s); err != nil {
		return directory{}, fmt.Errorf("examine %s: %w", path, err)
	}
	return directory{s.Dev_major, s.Dev_minor, s.Ino}, nil
}

// Reset resets the machine, unless [Machine.MayReset] objects. It returns only if it has failed.
//
// SysRq comes first, and works whatever kernel.sysrq says. reboot(2) is for a kernel without it:
// that call shuts the drivers down, and so it can wait for a disk.
func (m Machine) Reset() error {
	if err := m.MayReset(); err != nil {
		return err
	}
	trigger, err := os.OpenFile(filepath.Join(m.proc, "sysrq-trigger"), os.O_WRONLY, 0)
	if err == nil {
		_, err = trigger.WriteString("b")
		trigger.Close()
	}
	return errors.Join(errors.New("the kernel has not reset the machine"), err, m.reboot())
}
