package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"murakumo/internal/lib/procstat"
)

// killTimeout is how long the kernel may take to end what was killed.
const killTimeout = 5 * time.Second

// Owns reports whether a process belongs to the server: it works in the data directory, and runs
// one of the server's programs. The shell of an operator can work there, too.
func (d *Dir) Owns(pid int) bool { return d.owns(d.target(), pid) }

func (d *Dir) owns(data string, pid int) bool {
	cwdLink := fmt.Sprintf("/proc/%d/cwd", pid)
	cwd, err := os.Readlink(cwdLink)
	if err != nil || cwd != data {
		return false
	}
	// In a container, another directory can have the same path. Directories with other paths are
	// never accessed: their disk may hang.
	cwdInfo, cwdErr := os.Stat(cwdLink)
	dataInfo, dataErr := os.Stat(data)
	if cwdErr != nil || dataErr != nil || !os.SameFile(cwdInfo, dataInfo) {
		return false
	}
	// A link can lead to the server of another user.
	process, err := os.Stat(filepath.Dir(cwdLink))
	if err != nil || d.hasOtherOwner(process) && d.hasOtherOwner(dataInfo) {
		return false
	}
	if !slices.Contains(d.Programs, filepath.Base(ProgramOf(pid))) {
		return false
	}
	stat, _ := procstat.Read(pid)
	return !stat.IsZombie
}

// hasOtherOwner reports whether a file or a process belongs to a user other than the owner. It
// reports false while the owner is unknown.
func (d *Dir) hasOtherOwner(info fs.FileInfo) bool {
	uid := d.uid.Load()
	return uid != 0 && info.Sys().(*syscall.Stat_t).Uid != uid
}

// Processes returns all processes of the server. Children may still write after the main process
// has ended.
func (d *Dir) Processes() (pids []int) {
	data := d.target()
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		if pid, err := strconv.Atoi(filepath.Base(dir)); err == nil && d.owns(data, pid) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Kill ends all processes of the server. They get the grace period to end by themselves.
func (d *Dir) Kill(grace time.Duration) error {
	begin := time.Now()
	for pids := d.Processes(); len(pids) > 0; pids = d.Processes() {
		waited := time.Since(begin)
		if waited > killTimeout {
			return fmt.Errorf("processes %v of %s do not end: they wait for a disk", pids, d.Path)
		}
		if waited >= grace {
			for _, pid := range pids {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}
