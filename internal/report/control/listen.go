package control

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/program"
	"murakumo/internal/lib/wake"
)

const (
	// maxPath is the size of sun_path in unix(7), less its final zero.
	maxPath = 107
	// maxConns protects the descriptors that DNS and hooks need from a runaway script.
	// Further connections wait in the kernel's backlog.
	maxConns = 64
)

var errRunning = errors.New("another murakumo is running")

// Listener is the control socket. The mode of its file allows only root and this process's own
// user to connect. Accept returns at most 64 connections at once.
type Listener struct {
	path string
	ln   *net.UnixListener
	self os.FileInfo // the socket's file
	lock *os.File
	log  *slog.Logger

	slots chan struct{} // one token per open connection
	done  chan struct{}
	close sync.Once
	err   error // result of the first Close
}

// Listen creates the control socket at path with mode 0600. If its folder is missing,
// Listen creates it with mode 0700. It replaces a stale socket of its own user. If
// anything else is at path, it changes nothing and returns an error. It refuses a
// folder in which other users could replace the socket.
//
// The caller closes the Listener, or passes it to a Server whose Run does.
func Listen(path string, log *slog.Logger) (*Listener, error) {
	if len(path) > maxPath {
		return nil, fmt.Errorf("control socket %s: the path has %d bytes, but the kernel allows %d; use a shorter path", path, len(path), maxPath)
	}
	l := &Listener{path: path, log: log, slots: make(chan struct{}, maxConns), done: make(chan struct{})}
	if err := l.listen(); err != nil {
		if l.lock != nil {
			l.lock.Close()
		}
		if errors.Is(err, errRunning) {
			return nil, fmt.Errorf("%w on %s", err, path)
		}
		return nil, fmt.Errorf("control socket %s: %w", path, err)
	}
	return l, nil
}

func (l *Listener) listen() error {
	if err := createDir(filepath.Dir(l.path)); err != nil {
		return err
	}
	var err error
	if l.lock, err = takeLock(l.path + ".lock"); err != nil {
		return err
	}
	if err := l.removeStale(); err != nil {
		return err
	}
	// On Linux, the file gets the mode that the socket has at the time of bind(2).
	mode := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var failure error
		err := raw.Control(func(fd uintptr) { failure = unix.Fchmod(int(fd), 0o600) })
		return errors.Join(err, failure)
	}}
	ln, err := mode.Listen(context.Background(), "unix", l.path)
	if err != nil {
		return err
	}
	l.ln = ln.(*net.UnixListener)
	l.ln.SetUnlinkOnClose(false) // Close does it, and only if the file is still this socket
	if l.self, err = os.Lstat(l.path); err != nil {
		l.ln.Close()
		return fmt.Errorf("check the new socket: %w", err)
	}
	return nil
}

// createDir creates the socket's folder if it is missing and returns an error if it is
// not safe.
func createDir(path string) error {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return fmt.Errorf("create its folder: %w", err)
	}
	var link, dir unix.Stat_t
	if err := errors.Join(unix.Lstat(path, &link), unix.Stat(path, &dir)); err != nil {
		return fmt.Errorf("check its folder: %w", err)
	}
	if !isTrusted(link.Uid) && link.Mode&unix.S_IFMT == unix.S_IFLNK {
		return fmt.Errorf("its folder is a link that belongs to user %d; configure the real path", link.Uid)
	}
	return checkDir(path, dir.Uid, dir.Mode)
}

// checkDir returns an error if another user could replace the socket in the folder. A
// folder that a group may write to is the administrator's choice.
func checkDir(path string, uid, mode uint32) error {
	if !isTrusted(uid) {
		return fmt.Errorf("%s belongs to user %d, who could replace the socket; choose a folder that belongs to root or to the user of the daemon", path, uid)
	}
	if mode&unix.S_IWOTH != 0 && mode&unix.S_ISVTX == 0 {
		return fmt.Errorf("every user can write to %s and replace the socket; choose another folder, or close it%s", path, program.Rules{}.Repair("chmod o-w", path))
	}
	return nil
}

// isTrusted reports whether a user is root or this process's own user. Both control
// this process anyway.
func isTrusted(uid uint32) bool { return uid == 0 || uid == uint32(os.Geteuid()) }

// takeLock locks the file at path until it is closed. If two daemons start at once and
// find a stale socket, only one replaces it. The file is never removed. Its mode is
// 0600, because every user who can open a file can lock it.
func takeLock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock file: %w; if it belongs to another user, remove it or choose a folder that only root can write to", err)
	}
	var st unix.Stat_t
	err = unix.Fstat(int(f.Fd()), &st)
	if err == nil && !isTrusted(st.Uid) {
		err = fmt.Errorf("%s belongs to user %d; remove it, and choose a folder that only root can write to", path, st.Uid)
	}
	if err == nil {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		err = errRunning
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// removeStale removes a stale socket of our own user. Anything else at the path is an
// error.
func (l *Listener) removeStale() error {
	var st unix.Stat_t
	err := unix.Lstat(l.path, &st)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("check the path: %w", err)
	}
	if st.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return fmt.Errorf("the path is a %s; move it away or choose another path", typeName(st.Mode))
	}
	conn, err := net.DialTimeout("unix", l.path, time.Second)
	if err == nil {
		conn.Close()
	}
	switch {
	case err == nil, errors.Is(err, unix.EAGAIN): // EAGAIN: a full backlog
		return errRunning
	case errors.Is(err, fs.ErrNotExist):
		return nil // its daemon has just stopped
	case !errors.Is(err, unix.ECONNREFUSED):
		return fmt.Errorf("another program uses this socket: %w; choose another path", err)
	case st.Uid != uint32(os.Geteuid()):
		return fmt.Errorf("a stale socket of user %d is at this path; remove it or choose another path", st.Uid)
	}
	if err := os.Remove(l.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove the stale socket: %w", err)
	}
	l.log.Info("replaced a stale control socket", "path", l.path)
	return nil
}

func typeName(mode uint32) string {
	switch mode & unix.S_IFMT {
	case unix.S_IFREG:
		return "file"
	case unix.S_IFLNK:
		return "symbolic link"
	case unix.S_IFDIR:
		return "directory"
	}
	return "special file"
}

// Addr returns the path as a net.Addr.
func (l *Listener) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: l.path} }

// Check returns an error if the path no longer leads to the socket, so that no client reaches it.
func (l *Listener) Check() error {
	current, err := os.Lstat(l.path)
	switch {
	case wake.IsClosed(l.done): // Close removes the socket
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s was deleted", l.path)
	case err == nil && !os.SameFile(current, l.self):
		return fmt.Errorf("%s was replaced by another file", l.path)
	}
	return nil
}

// Accept waits for the next connection.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case l.slots <- struct{}{}:
	case <-l.done:
		return nil, net.ErrClosed
	}
	c, err := l.ln.AcceptUnix()
	if err != nil {
		<-l.slots
		return nil, err
	}
	return &conn{UnixConn: c, cred: credentialsOf(c), release: sync.OnceFunc(func() { <-l.slots })}, nil
}

// Close closes the listener. It removes the socket, unless another file has taken its
// path. A second Close does nothing.
func (l *Listener) Close() error {
	l.close.Do(func() {
		close(l.done)
		// Remove the file first. While the socket is open, no other file can get its inode
		// number, so SameFile is reliable.
		var err error
		if current, lerr := os.Lstat(l.path); lerr == nil && os.SameFile(current, l.self) {
			err = os.Remove(l.path)
		}
		// Unlock explicitly: a hook that starts right now may hold a copy of the descriptor.
		l.err = errors.Join(err, l.ln.Close(), unix.Flock(int(l.lock.Fd()), unix.LOCK_UN), l.lock.Close())
	})
	return l.err
}

// conn is an accepted connection. Close frees its slot.
type conn struct {
	*net.UnixConn
	cred    *unix.Ucred // for the journal and the log; nil: unknown
	release func()
}

func (c *conn) Close() error {
	defer c.release()
	return c.UnixConn.Close()
}

// credentialsOf returns the process and user at the other end, or nil.
func credentialsOf(c *net.UnixConn) (cred *unix.Ucred) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			cred, _ = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
		})
	}
	return cred
}
