package datadir

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// killTime is how long the kernel may take to end what was killed.
const killTime = 5 * time.Second

// Owns reports whether a process belongs to the server: each one works in the data folder. So may the shell of a person.
func (f *Dir) Owns(pid int) bool { return f.owns(f.target(), pid) }

func (f *Dir) owns(data string, pid int) bool {
	works := fmt.Sprintf("/proc/%d/cwd", pid)
	folder, err := os.Readlink(works)
	if err != nil || folder != data {
		return false
	}
	// In a container, another folder can have the same path. Others are not looked at: their disk may hang.
	there, err := os.Stat(works)
	here, err2 := os.Stat(data)
	if err != nil || err2 != nil || !os.SameFile(there, here) {
		return false
	}
	if process, err := os.Stat(filepath.Dir(works)); err != nil || f.isStranger(process) && f.isStranger(here) { // a link leads to the server of another user
		return false
	}
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	if !slices.Contains(f.Programs, filepath.Base(strings.TrimSuffix(program, " (deleted)"))) { // by an upgrade
		return false
	}
	state, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	after := state[bytes.LastIndexByte(state, ')')+1:] // the process chooses its name, which comes before
	return !bytes.HasPrefix(after, []byte(" Z"))
}

// isStranger reports whether a file or a process belongs to another user than the owner, if that is known.
func (f *Dir) isStranger(info fs.FileInfo) bool {
	uid := f.uid.Load()
	return uid != 0 && info.Sys().(*syscall.Stat_t).Uid != uid
}

// Processes returns all processes of the server. Without the first one, its children may still write.
func (f *Dir) Processes() (pids []int) {
	data := f.target()
	folders, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, x := range folders {
		if pid, err := strconv.Atoi(filepath.Base(x)); err == nil && f.owns(data, pid) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Kill ends all processes of the server. Until the patience is over, they may end by themselves.
func (f *Dir) Kill(patience time.Duration) error {
	begin := time.Now()
	for pids := f.Processes(); len(pids) > 0; pids = f.Processes() {
		if waited := time.Since(begin); waited > killTime {
			return fmt.Errorf("processes %v of %s do not end: they wait for a disk", pids, f.Path)
		} else if waited >= patience {
			for _, pid := range pids {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}
