package check

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"murakumo/internal/check/expr"
	"murakumo/internal/testkit/needs"
)

// asKeepalived returns the probe of a script whose lines are these commands.
func asKeepalived(t *testing.T, commands ...[]string) Probe {
	t.Helper()
	text := ""
	for _, argv := range commands {
		text += expr.Program(argv).String() + "\n"
	}
	script, err := expr.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	script.Keepalived = true
	return Compile(script)
}

func shell(text string, args ...string) []string {
	return append([]string{"/bin/sh", "-c", text, "sh"}, args...)
}

// awaitFile fails the test unless a script creates the file.
func awaitFile(t *testing.T, path string) {
	t.Helper()
	if err := needs.Poll(func() error { _, err := os.Stat(path); return err }); err != nil {
		t.Error(err)
	}
}

// A service that a check starts stays, and can print more than a pipe holds.
func TestKeepalivedCheckStartsService(t *testing.T) {
	needs.NoLeaks(t)
	begin, done := fifo(t), filepath.Join(t.TempDir(), "done")
	succeeds(t, asKeepalived(t, shell(`(read line <"$1"; head -c 1000000 /dev/zero && touch "$2") &`, begin, done)))
	release(t, begin)
	awaitFile(t, done)
}

// The stop of the daemon ends a running check, but not the service that it has just started.
func TestStopSparesServiceOfKeepalivedCheck(t *testing.T) {
	ready, begin, done := fifo(t), fifo(t), filepath.Join(t.TempDir(), "done")
	opened, _ := watch(t, ready)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		<-opened
		stop()
	}()
	if err := asKeepalived(t, shell(`(: >"$1"; read line <"$2"; touch "$3") & wait`, ready, begin, done))(ctx); err == nil {
		t.Error("it has succeeded")
	}
	release(t, begin)
	awaitFile(t, done)
}

// release lets a service continue that waits at the fifo begin.
func release(t *testing.T, begin string) {
	t.Helper()
	if err := needs.Poll(func() error {
		f, err := os.OpenFile(begin, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails without a reader
		if err == nil {
			f.Close()
		}
		return err
	}); err != nil {
		t.Fatalf("the service is gone: %v", err)
	}
}

// Each line runs, also after one that fails, and they run at the same time: each waits for the other at a fifo.
func TestKeepalivedChecksRunTogether(t *testing.T) {
	meeting := fifo(t)
	fails(t, asKeepalived(t, shell(`read word <"$1"; echo $word $(umask); exit 1`, meeting), shell(`echo met >"$1"`, meeting)), "exit status 1: met 0177")
}

// At its timeout, a script gets SIGTERM first. It has failed, also if it then exits with 0.
func TestKeepalivedCheckGetsSIGTERM(t *testing.T) {
	ready, cleaned := fifo(t), filepath.Join(t.TempDir(), "cleaned")
	opened, _ := watch(t, ready)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		<-opened
		cancel()
	}()
	if err := asKeepalived(t, shell(`trap ': >"$2"; exit 0' TERM; : >"$1"; while :; do sleep 0.1; done`, ready, cleaned))(ctx); err == nil {
		t.Error("it has succeeded")
	}
	awaitFile(t, cleaned)
}

// A shell does not hide a script that others can change.
func TestKeepalivedScriptThatOthersCanWrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(path, []byte("exit 0\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, argv := range [][]string{{"/bin/sh", path}, shell(`exec "$@"`, "/bin/sh", path), shell(`exec "$@"`, path)} {
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
		succeeds(t, asKeepalived(t, argv))
		if err := os.Chmod(path, 0o777); err != nil {
			t.Fatal(err)
		}
		fails(t, asKeepalived(t, argv), "refuse to run it: ", "is writable by others")
	}
}
