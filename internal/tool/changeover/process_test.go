package changeover

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/testkit/needs"
)

// Only a dump counts that its owner has written after the question. No such file stays, and all others do.
func TestAwaitDump(t *testing.T) {
	const dump = " VRRP Instance = web\n------< Interfaces >------\n"
	write := func(name string) error { return os.WriteFile(name, []byte(dump), 0o600) }
	nothing := func(string) error { return nil }
	for name, c := range map[string]struct {
		before, asked func(name string) error
		otherOwner    uint32
		counts, stays bool
	}{
		"new":             {before: nothing, asked: write, counts: true},
		"replaced":        {before: write, asked: func(name string) error { return errors.Join(write(name+"x"), os.Rename(name+"x", name)) }, counts: true},
		"stale":           {before: write, asked: nothing, stays: true},
		"of another user": {before: nothing, asked: write, otherOwner: 1, stays: true},
		"open to others":  {before: nothing, asked: func(name string) error { return errors.Join(write(name), os.Chmod(name, 0o666)) }},
		"a symbolic link": {before: nothing, asked: func(name string) error { return errors.Join(write(name+"x"), os.Symlink(name+"x", name)) }, stays: true},
		"a hard link":     {before: nothing, asked: func(name string) error { return errors.Join(write(name+"x"), os.Link(name+"x", name)) }},
	} {
		folder := t.TempDir()
		file := filepath.Join(folder, "keepalived.data")
		if err := c.before(file); err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			d, err := awaitDump(ctx, folder, uint32(os.Geteuid())+c.otherOwner, func() error { return c.asked(file) })
			if (d != nil) != c.counts || !c.counts && !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: got %v, %v", name, d, err)
			}
			if _, err := os.Lstat(file); (err == nil) != c.stays {
				t.Errorf("%s: the file has to stay: %v, got %v", name, c.stays, err)
			}
		})
	}
}

// The dumps of keepalived's other processes are removed, too, although they come later.
func TestNoDumpIsLeft(t *testing.T) {
	folder := t.TempDir()
	write := func(name string) error {
		return os.WriteFile(filepath.Join(folder, name), []byte(" VRRP Instance = web\n------< Interfaces >------\n"), 0o600)
	}
	synctest.Test(t, func(t *testing.T) {
		time.AfterFunc(dumpsLag/2, func() {
			if err := errors.Join(write("keepalived_parent.data"), write("keepalived_check.web.data"), write("keepalived-notes.data")); err != nil {
				t.Error(err)
			}
		})
		if _, err := awaitDump(t.Context(), folder, uint32(os.Geteuid()), func() error { return write("keepalived.data") }); err != nil {
			t.Error(err)
		}
	})
	if left, err := os.ReadDir(folder); len(left) != 1 || left[0].Name() != "keepalived-notes.data" {
		t.Errorf("got %v, %v", left, err)
	}
}

// A process that only has the name of keepalived gets no signal.
func TestOnlyKeepalivedIsAsked(t *testing.T) {
	path := filepath.Join(t.TempDir(), "keepalived")
	if err := os.Symlink("/bin/sh", path); err != nil {
		t.Fatal(err)
	}
	cmd := needs.Server(path, "-c", "trap 'exit 1' USR1; echo; read line")
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	_, readErr := out.Read(make([]byte, 1))
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // no dump will come
	if _, err := processID(cmd.Process.Pid).dump(ctx); err == nil || !strings.Contains(err.Error(), "was not asked") {
		t.Errorf("got %v", err)
	}
	_, writeErr := in.Write([]byte("\n"))
	if err := errors.Join(readErr, writeErr, cmd.Wait()); err != nil {
		t.Errorf("the process: %v", err)
	}
}

func TestConfiguredFlags(t *testing.T) {
	unit := func(args string) string {
		return "ExecStart={ path=/usr/sbin/keepalived ; argv[]=/usr/sbin/keepalived " + args + " ; ignore_errors=no ; pid=0 }\n"
	}
	const debian, redHat = "/etc/default/keepalived", "/etc/sysconfig/keepalived"
	for _, c := range []struct{ unit, file, text, want string }{
		{"", debian, "#DAEMON_ARGS=\"-i old\"\nDAEMON_ARGS=\"-D \\\n-i main\"\n", "main"},
		{"", redHat, "KEEPALIVED_OPTIONS='-i main'\n", "main"},
		{unit("-n $DAEMON_ARGS") + "Environment=\nEnvironmentFiles=" + debian + " (ignore_errors=yes)\n", debian, "DAEMON_ARGS=-imain\n", "main"},
		{unit("-n $ARGS") + "Environment=A=1 \"ARGS=-i main\"\n", "", "", "main"},
		{unit("-i main"), debian, "DAEMON_ARGS=\"-i unused\"\n", "main"},
		{unit("-n $DAEMON_ARGS"), "", "", ""},
	} {
		if got := configuredFlags(c.unit, func(path string) string { return map[string]string{c.file: c.text}[path] }).ID(); got != c.want {
			t.Errorf("%q and %q: got %q, want %q", c.unit, c.text, got, c.want)
		}
	}
}
