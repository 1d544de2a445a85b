package check

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"

	"golang.org/x/sys/unix"
)

func sh(script string, args ...string) Probe {
	return Command(append([]string{"/bin/sh", "-c", script, "sh"}, args...))
}

// noChildren expects that the process has no child at the end of the test.
func noChildren(t *testing.T) {
	t.Helper()
	t.Cleanup(func() {
		if pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil); err != unix.ECHILD {
			t.Errorf("there is still a child: %d, %v", pid, err)
		}
	})
}

func TestCommand(t *testing.T) {
	t.Setenv("LC_ALL", "ja_JP.UTF-8")
	t.Setenv("PATH", "/nowhere")
	needs.NoLeaks(t)
	noChildren(t)
	succeeds(t, sh("exit 0"))
	succeeds(t, sh("echo fine; echo fine >&2"))
	succeeds(t, sh("cat")) // gets no input
	succeeds(t, Command([]string{"/bin/true"}))
	fails(t, Command([]string{"/bin/false"}), "/bin/false: exit status 1")
	fails(t, sh("exit 1"), "/bin/sh: exit status 1")
	fails(t, sh("exit 255"), "exit status 255")
	fails(t, sh("echo; echo '  DISK CRITICAL - free: 3%  '; echo more; exit 2"), "/bin/sh: exit status 2: DISK CRITICAL - free: 3%")
	fails(t, sh("echo on stderr >&2; exit 3"), "exit status 3: on stderr")
	fails(t, sh("echo Traceback; echo '  in main'; echo 'the table is full' >&2; echo; exit 1"), "exit status 1: Traceback … the table is full")
	fails(t, sh(`printf 'a\033[31mb\377c\rd\n'; exit 1`), "exit status 1: a [31mb?c d")
	fails(t, sh("kill -TERM $$"), "signal: terminated")
	fails(t, sh(`echo "$0|$1|$PATH|$LANG|$LC_ALL|$HOME|$(pwd)|"; exit 1`, "a b $(id)"),
		"sh|a b $(id)|/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin|C|||/|")
	fails(t, Command([]string{"/nonexistent"}), `refuse to run it: "/nonexistent": no such file or directory`)
	fails(t, Command([]string{t.TempDir()}), "is a directory, expected a program")
	fails(t, Command([]string{"true"}), "absolute path")
	fails(t, Command(nil), "absolute path")
}

// Permissions are checked before each run, not only when the configuration is read.
func TestCommandThatOthersCanWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	p := Command([]string{path})
	succeeds(t, p)
	if err := os.Chmod(path, 0o777); err != nil {
		t.Fatal(err)
	}
	fails(t, p, "refuse to run it: ", path, "is writable by others (mode 0777)", "chmod go-w "+path)
}

// A program with much output does not block, and only the beginning is kept.
func TestCommandWithMuchOutput(t *testing.T) {
	needs.NoLeaks(t)
	noChildren(t)
	succeeds(t, sh("head -c 10000000 /dev/zero >&2; echo done"))
	p := sh("head -c 10000000 /dev/zero | tr '\\0' x; exit 1")
	fails(t, p, "exit status 1: "+strings.Repeat("x", maxOutput))
	if err := runProbe(t.Context(), t, p); len(err.Error()) > maxOutput+100 {
		t.Errorf("the error has %d bytes", len(err.Error()))
	}
}

// fifo makes a named pipe. Opening it waits for the other side. The reader sees the end
// when the last writer has ended, even if it was killed.
func fifo(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "fifo")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// watch reports when the first writer has opened the fifo, and when all writers are gone.
func watch(t *testing.T, path string) (opened, gone chan struct{}) {
	t.Helper()
	opened, gone = make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(gone)
		f, err := os.Open(path)
		if err != nil {
			t.Error(err)
			return
		}
		defer f.Close()
		opened <- struct{}{}
		_, _ = io.Copy(io.Discard, f)
	}()
	return opened, gone
}

func within(t *testing.T, what string, c <-chan struct{}) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(patience):
		t.Error(what)
	}
}

// When the context ends, the program, its child and its grandchild are killed, although
// they ignore other signals.
func TestCommandIsKilledWithItsGroup(t *testing.T) {
	needs.NoLeaks(t)
	noChildren(t)
	const family = `trap "" TERM HUP INT
		echo "still at it"
		sh -c 'sleep 60 >"$0" & sleep 60' "$1" &
		sleep 60`

	path := fifo(t)
	opened, gone := watch(t, path)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		<-opened
		cancel()
	}()
	err := runProbe(ctx, t, sh(family, path))
	if !errors.Is(err, context.Canceled) || err.Error() != "/bin/sh: killed: context canceled: still at it" {
		t.Errorf("%v", err)
	}
	within(t, "a grandchild outlived the context", gone)

	timesOut(t, sh("sleep 60"))
	timesOut(t, sh("kill -STOP $$"))

	err = runProbe(ctx, t, sh("exit 0"))
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "not started") {
		t.Errorf("%v", err)
	}
}

// A child that still runs when the program ends is killed and does not delay the result.
func TestCommandWithBackgroundChild(t *testing.T) {
	needs.NoLeaks(t)
	noChildren(t)
	for status, check := range map[string]func(testing.TB, Probe){
		"0": succeeds,
		"1": func(t testing.TB, p Probe) { t.Helper(); fails(t, p, "exit status 1: left one") },
	} {
		path, ready := fifo(t), fifo(t)
		_, gone := watch(t, path)
		// The child has the output open, too.
		check(t, sh(`echo left one
			sh -c 'exec 3>"$0"; echo >"$1"; sleep 60' "$1" "$2" & read line <"$2"; exit `+status, path, ready))
		within(t, "a child outlived the program", gone)
	}
}

// A process that has left the group is not killed. It does not delay the result by keeping
// the output open.
func TestCommandWithDetachedProcess(t *testing.T) {
	noChildren(t)
	needs.NoLeaks(t)
	ready, leave := fifo(t), fifo(t)
	succeeds(t, sh(`setsid sh -c 'echo >"$0"; read line <"$1"' "$1" "$2" & read line <"$1"; exit 0`, ready, leave))
	if pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil); err != unix.ECHILD {
		t.Errorf("the sink of its output is a child of this process: %d, %v", pid, err)
	}
	f, err := os.OpenFile(leave, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
}
