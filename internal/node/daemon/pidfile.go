package daemon

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// RunningError reports that another daemon holds the pid file.
type RunningError struct {
	Path string
	PID  int // 0 when it is in another pid namespace
}

func (e *RunningError) Error() string {
	process := fmt.Sprintf("pid %d", e.PID)
	if e.PID == 0 {
		process = "a process in another container"
	}
	return fmt.Sprintf("another murakumo is running: %s holds %s; stop it first, or use another working-dir for this one", process, e.Path)
}

// PIDFile is the pid file of this process.
type PIDFile struct {
	path string
	file *os.File
}

// Take creates the pid file at path, and its folder if that is missing. It locks the
// file for as long as this process lives. It replaces a stale file. If a running
// process holds the file, it returns a *RunningError.
//
// Only the owner and root can read the file, because every user who can read a file can
// lock it.
func Take(path string) (*PIDFile, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, fmt.Errorf("pid file %s: create its folder: %w", path, err)
	}
	for {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
		if err != nil {
			return nil, fmt.Errorf("pid file: %w", err)
		}
		p, err := lock(path, f)
		if p == nil {
			f.Close()
		}
		if p != nil || err != nil {
			return p, err
		}
		// The old daemon removed the file after we had opened it. Create a new one.
	}
}

// lock locks the file and writes the pid. It returns nil without an error if the file
// is no longer at its path.
func lock(path string, f *os.File) (*PIDFile, error) {
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("pid file %s: not a regular file; move it away", path)
	}
	whole := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart}
	err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &whole)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		pid, err := lockHolder(f)
		if err == nil && pid == noHolder {
			err = errors.New("another program has locked it; find it with fuser -v")
		}
		if err != nil {
			return nil, fmt.Errorf("pid file %s: %w", path, err)
		}
		return nil, &RunningError{path, pid}
	}
	if err != nil {
		return nil, fmt.Errorf("lock pid file %s: %w", path, err)
	}
	if !isSameFile(path, f) {
		return nil, nil
	}
	err = f.Chmod(0o600)
	if err == nil {
		err = f.Truncate(0)
	}
	if err == nil {
		_, err = fmt.Fprintln(f, os.Getpid())
	}
	if err != nil {
		return nil, fmt.Errorf("write pid file: %w", err)
	}
	return &PIDFile{path, f}, nil
}

// isSameFile reports whether the open file is still at its path.
func isSameFile(path string, f *os.File) bool {
	opened, err := f.Stat()
	current, err2 := os.Lstat(path)
	return err == nil && err2 == nil && os.SameFile(opened, current)
}

// Remove removes the file and releases the lock. Call it last.
func (p *PIDFile) Remove() error {
	var err error
	if isSameFile(p.path, p.file) {
		err = os.Remove(p.path)
	}
	if err = errors.Join(err, p.file.Close()); err != nil {
		return fmt.Errorf("remove pid file: %w", err)
	}
	return nil
}

// noHolder is the pid of an unlocked file.
const noHolder = -1

// Find returns the process that holds the pid file. If there is none, no daemon is
// running and ok is false. The pid is 0 if the process is in another pid namespace.
func Find(path string) (pid int, ok bool, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("pid file: %w", err)
	}
	defer f.Close()
	pid, err = lockHolder(f)
	if err != nil {
		return 0, false, fmt.Errorf("pid file %s: %w", path, err)
	}
	if pid == noHolder {
		return 0, false, nil
	}
	return pid, true, nil
}

// lockHolder returns the process that holds the write lock. Read locks do not count:
// any user who can read the file can get one.
func lockHolder(f *os.File) (int, error) {
	read := unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart}
	if err := unix.FcntlFlock(f.Fd(), unix.F_GETLK, &read); err != nil {
		return 0, fmt.Errorf("read its lock: %w", err)
	}
	if read.Type == unix.F_UNLCK {
		return noHolder, nil
	}
	return max(0, int(read.Pid)), nil
}

// PIDFileIn returns the path of the pid file of the daemon with a working-dir.
func PIDFileIn(workingDir string) string { return filepath.Join(workingDir, "run", "murakumo.pid") }
