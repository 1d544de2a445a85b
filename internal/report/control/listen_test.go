package control

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// mustListen listens and closes at the end of the test.
func mustListen(t *testing.T, path string) *Listener {
	t.Helper()
	l, err := Listen(path, noLog)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// staleSocket leaves a socket at path as a killed daemon does: nothing listens on it.
func staleSocket(t *testing.T, path string) {
	t.Helper()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Net: "unix", Name: path})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	l.Close()
}

func TestListenModes(t *testing.T) {
	// The modes must not depend on the umask.
	defer unix.Umask(unix.Umask(0))
	dir := filepath.Join(shortDir(t), "run", "murakumo")
	path := filepath.Join(dir, "s")
	mustListen(t, path)
	for name, want := range map[string]os.FileMode{
		filepath.Dir(dir): os.ModeDir | 0o700,
		dir:               os.ModeDir | 0o700,
		path:              os.ModeSocket | 0o600,
		path + ".lock":    0o600,
	} {
		if info, err := os.Lstat(name); err != nil || info.Mode() != want {
			t.Errorf("%s: mode %v, %v; want %v", name, info.Mode(), err, want)
		}
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 2 {
		t.Errorf("files in the folder: %v, %v", entries, err)
	}
}

// Listen does not change the mode of an existing folder.
func TestListenKeepsDirectory(t *testing.T) {
	dir := shortDir(t)
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	mustListen(t, filepath.Join(dir, "s"))
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
}

func TestListenReplacesStaleSocket(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	staleSocket(t, path)
	l := mustListen(t, path)
	accepted := make(chan error, 1)
	go func() {
		_, err := l.Accept()
		accepted <- err
	}()
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := <-accepted; err != nil {
		t.Error(err)
	}
}

func TestListenRefusesLiveSocket(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	mustListen(t, path)
	_, err := Listen(path, noLog)
	if want := "another murakumo is running on " + path; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatalf("the first socket is gone: %v", err)
	}
	c.Close()
}

func TestListenRefusesOtherFiles(t *testing.T) {
	for _, c := range []struct {
		name string
		make func(path string) error
		want string
	}{
		{"file", func(p string) error { return os.WriteFile(p, []byte("precious"), 0o600) }, "the path is a file"},
		{"directory", func(p string) error { return os.Mkdir(p, 0o700) }, "the path is a directory"},
		{"dangling link", func(p string) error { return os.Symlink("elsewhere", p) }, "the path is a symbolic link"},
		{"link to a stale socket", func(p string) error {
			staleSocket(t, p+".dead")
			return os.Symlink(p+".dead", p)
		}, "the path is a symbolic link"},
		{"fifo", func(p string) error { return unix.Mkfifo(p, 0o600) }, "the path is a special file"},
		{"datagram socket", func(p string) error {
			c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: p})
			if err == nil {
				t.Cleanup(func() { c.Close() })
			}
			return err
		}, "another program uses this socket"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(shortDir(t), "s")
			if err := c.make(path); err != nil {
				t.Fatal(err)
			}
			before, err := os.Lstat(path)
			if err != nil {
				t.Fatal(err)
			}
			_, err = Listen(path, noLog)
			if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), path) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			after, err := os.Lstat(path)
			if err != nil || !os.SameFile(before, after) {
				t.Errorf("the file was changed: %v", err)
			}
		})
	}
}

func TestListenPathLength(t *testing.T) {
	dir := shortDir(t)
	fill := func(n int) string { return filepath.Join(dir, strings.Repeat("x", n-len(dir)-1)) }

	// The longest path that the kernel allows works.
	path := fill(maxPath)
	_, stop := serveAt(t, path)
	if _, err := NewClient(path).Records(t.Context(), ""); err != nil {
		t.Errorf("%d bytes: %v", len(path), err)
	}
	stop()

	path = fill(maxPath + 1)
	_, err := Listen(path, noLog)
	if err == nil || !strings.Contains(err.Error(), "108 bytes, but the kernel allows 107") {
		t.Errorf("%d bytes: Listen: %v", len(path), err)
	}
	_, err = NewClient(path).Records(t.Context(), "")
	if err == nil || !strings.Contains(err.Error(), "108 bytes, but the kernel allows 107") {
		t.Errorf("%d bytes: client: %v", len(path), err)
	}
}

func serveAt(t *testing.T, path string) (*Client, func()) {
	l, err := Listen(path, noLog)
	if err != nil {
		t.Fatal(err)
	}
	return NewClient(path), runServer(t, NewServer(l, partsOf(newFakeNode(t)), noLog))
}

func TestCheckDir(t *testing.T) {
	me := uint32(os.Geteuid())
	other := me + 1
	for _, c := range []struct {
		name      string
		uid, mode uint32
		safe      bool
	}{
		{"ours", me, 0o700, true},
		{"root's", 0, 0o755, true},
		{"ours, for a group", me, 0o775, true},
		{"shared with the sticky bit", 0, 0o777 | unix.S_ISVTX, true},
		{"shared without", 0, 0o777, false},
		{"ours, shared without", me, 0o707, false},
		{"another user's", other, 0o700, false},
		{"another user's, sticky", other, 0o777 | unix.S_ISVTX, false},
	} {
		if err := checkDir("/d", c.uid, c.mode); (err == nil) != c.safe {
			t.Errorf("%s: %v", c.name, err)
		}
	}
	// Listen uses this check.
	dir := shortDir(t)
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := Listen(filepath.Join(dir, "s"), noLog); err == nil || !strings.Contains(err.Error(), "every user can write to "+dir) {
		t.Errorf("Listen in a shared directory: %v", err)
	}
}

func TestListenThroughLinkOfOurs(t *testing.T) {
	dir := shortDir(t)
	link := filepath.Join(shortDir(t), "run")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	mustListen(t, filepath.Join(link, "s"))
	if _, err := os.Lstat(filepath.Join(dir, "s")); err != nil {
		t.Error(err)
	}
}

func TestCloseRemovesOnlyOurs(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	l := mustListen(t, path)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the socket is still there: %v", err)
	}

	l = mustListen(t, path)
	if err := errors.Join(os.Remove(path), os.Remove(path+".lock")); err != nil {
		t.Fatal(err)
	}
	mustListen(t, path) // an operator emptied the folder and started a second daemon
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatalf("the second socket is gone: %v", err)
	}
	c.Close()
}

// If many daemons start at once and find a stale socket, exactly one gets it.
func TestListenRace(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	for range 20 {
		staleSocket(t, path)
		const daemons = 8
		won := make(chan *Listener, daemons)
		for range daemons {
			go func() {
				l, err := Listen(path, noLog)
				if err != nil && !strings.Contains(err.Error(), "another murakumo is running") {
					t.Error(err)
				}
				won <- l
			}()
		}
		var winners []*Listener
		for range daemons {
			if l := <-won; l != nil {
				winners = append(winners, l)
			}
		}
		if len(winners) != 1 {
			t.Fatalf("%d daemons listen", len(winners))
		}
		c, err := net.Dial("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		winners[0].Close()
	}
}

// Every user who can read the folder can lock it. That must not keep the daemon from
// starting.
func TestListenInLockedDirectory(t *testing.T) {
	dir := shortDir(t)
	d, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := unix.Flock(int(d.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	mustListen(t, filepath.Join(dir, "s"))
}

// Above the limit, a connection waits until another one ends.
func TestConnectionLimit(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	l := mustListen(t, path)
	dial := func() {
		t.Helper()
		c, err := net.Dial("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
	}
	accept := func() net.Conn {
		t.Helper()
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	var last net.Conn
	for range maxConns {
		dial()
		last = accept()
	}
	dial()
	last.Close()
	last.Close() // a second Close frees no second slot
	accept()
	if got := len(l.slots); got != maxConns {
		t.Errorf("%d slots used, want %d", got, maxConns)
	}
	// Closing the listener ends an Accept that waits for a slot. Here the socket stays open, so
	// without the limit Accept would return the connection.
	dial()
	l.close.Do(func() { close(l.done) })
	defer l.ln.Close()
	if c, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accepted connection %d: %v, %v", maxConns+1, c, err)
	}
}

func TestRunOnClosedListener(t *testing.T) {
	path := filepath.Join(shortDir(t), "s")
	l := mustListen(t, path)
	l.Close()
	err := NewServer(l, partsOf(newFakeNode(t)), noLog).Run(context.Background())
	if err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v", err)
	}
}
