package container

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Watchdog is a fake that behaves as Linux documents a watchdog. Its reset only ends the processes of its host.
//
// The test serves its files by FUSE, see fuse(4): the daemon uses an ioctl, which a file on a disk cannot answer.
type Watchdog struct {
	timeout time.Duration
	reset   func()

	mu           sync.Mutex  // guards what follows
	timer        *time.Timer // nil: it is not armed
	isOpen       bool
	closeDisarms bool // the letter V was written last
}

// AddWatchdog adds /dev/watchdog0 to a host until its power goes off. When that fires, it calls fired, and then cuts the power.
func (h *Host) AddWatchdog(t *testing.T, timeout time.Duration, fired func()) *Watchdog {
	t.Helper()
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal("no FUSE: " + err.Error())
	}
	fuse := os.NewFile(uintptr(fd), "/dev/fuse")
	cmd := h.Command("sh", "-ec", `mount -n -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other fake /sys/class/watchdog
		ln -s /sys/class/watchdog/watchdog0/device /dev/watchdog0`)
	cmd.ExtraFiles = []*os.File{fuse}
	if out, err := cmd.CombinedOutput(); err != nil {
		fuse.Close()
		t.Fatalf("%v: %s", err, out)
	}
	powerOff := h.end
	w := &Watchdog{timeout: timeout, reset: func() { fired(); powerOff() }}
	go w.serve(fuse)
	return w
}

// IsArmed reports whether it resets the host unless it is fed.
func (w *Watchdog) IsArmed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.timer != nil
}

// The requests of FUSE.
const (
	opLookup      = 1
	opForget      = 2
	opGetattr     = 3
	opOpen        = 14
	opRead        = 15
	opWrite       = 16
	opRelease     = 18
	opInit        = 26
	opInterrupt   = 36
	opIoctl       = 39
	opBatchForget = 42
)

// watchdogFiles has the name of each node. The root has the folder, and that has all others.
var watchdogFiles = []string{"", "", "watchdog0", "device", "timeout", "nowayout", "state", "identity", "bootstatus"}

const folderNode, deviceNode = 2, 3

// serve answers the kernel until the host has ended.
func (w *Watchdog) serve(fuse *os.File) {
	defer fuse.Close()
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.disarm()
	}()
	const headerSize = 40
	for request := make([]byte, 1<<17); ; {
		n, err := fuse.Read(request)
		if err != nil {
			return
		}
		op, id, node := binary.NativeEndian.Uint32(request[4:]), binary.NativeEndian.Uint64(request[8:]), binary.NativeEndian.Uint64(request[16:])
		if op == opForget || op == opInterrupt || op == opBatchForget {
			continue
		}
		body, errno := w.answer(op, node, request[headerSize:n])
		_, _ = fuse.Write(pack(uint32(16+len(body)), -int32(errno), id, body)) // the caller may have been killed
	}
}

func (w *Watchdog) answer(op uint32, node uint64, body []byte) ([]byte, unix.Errno) {
	w.mu.Lock()
	defer w.mu.Unlock()
	const validFor, directIO, writeHeaderSize = 3600, 1, 40
	switch {
	case op == opInit:
		return pack([]uint32{7, 31, 0, 0}, []uint16{1, 1}, []uint32{4096, 1}, make([]byte, 36)), 0
	case op == opLookup:
		found := slices.Index(watchdogFiles, string(bytes.TrimRight(body, "\x00")))
		if found < 0 || (found == folderNode) == (node == folderNode) {
			return nil, unix.ENOENT
		}
		return pack([]uint64{uint64(found), 0, validFor, validFor, 0}, attributes(uint64(found))), 0
	case op == opGetattr:
		return pack([]uint64{validFor, 0}, attributes(node)), 0
	case op == opOpen && node == deviceNode && w.isOpen:
		return nil, unix.EBUSY
	case op == opOpen:
		if node == deviceNode {
			w.isOpen, w.closeDisarms = true, false
			w.feed()
		}
		return pack(uint64(0), []uint32{directIO, 0}), 0
	case op == opRead:
		text := w.content(watchdogFiles[node]) + "\n"
		return []byte(text[min(uint64(len(text)), binary.NativeEndian.Uint64(body[8:])):]), 0
	case op == opWrite && node == deviceNode:
		w.closeDisarms = bytes.Contains(body[writeHeaderSize:], []byte("V"))
		w.feed()
		return pack([]uint32{uint32(len(body) - writeHeaderSize), 0}), 0
	case op == opRelease:
		if node == deviceNode {
			w.close()
		}
		return nil, 0
	case op == opIoctl && node == deviceNode && binary.NativeEndian.Uint32(body[12:]) == unix.WDIOC_GETSUPPORT:
		return pack(make([]byte, 16), unix.WatchdogInfo{Options: unix.WDIOF_MAGICCLOSE}), 0
	}
	return nil, unix.ENOSYS
}

func (w *Watchdog) content(file string) string {
	switch {
	case file == "timeout":
		return fmt.Sprint(w.timeout.Seconds())
	case file == "identity":
		return "fake"
	case file == "state" && w.timer == nil:
		return "inactive"
	case file == "state":
		return "active"
	}
	return "0"
}

func (w *Watchdog) close() {
	if w.isOpen = false; w.closeDisarms {
		w.disarm()
	} else {
		w.feed()
	}
}

func (w *Watchdog) feed() {
	w.disarm()
	w.timer = time.AfterFunc(w.timeout, w.reset)
}

func (w *Watchdog) disarm() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

// attributes returns the struct fuse_attr of a node.
func attributes(node uint64) []byte {
	mode := uint32(unix.S_IFREG | 0o644)
	if node <= folderNode {
		mode = unix.S_IFDIR | 0o755
	}
	return pack([6]uint64{node}, [10]uint32{3: mode, 4: 1, 8: 4096})
}

func pack(fields ...any) (b []byte) {
	for _, field := range fields {
		b, _ = binary.Append(b, binary.NativeEndian, field) // each has a fixed size
	}
	return b
}
