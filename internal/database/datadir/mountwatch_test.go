package datadir

import (
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

func TestMountWatch(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	var watch MountWatch
	defer watch.Close()
	after := func(what string, err error, want bool) {
		t.Helper()
		if got := watch.IsUnbroken(); err != nil || got != want {
			t.Fatalf("after %s: unbroken: %v, %v", what, got, err)
		}
	}
	mount := func() error { return unix.Mount("tmpfs", dir, "tmpfs", 0, "") }
	after("a mount", mount(), false)
	defer func() { _ = unix.Unmount(dir, 0) }()
	after("the beginning", watch.Begin(dir), true)
	after("a mount on top", mount(), false)
	after("the end of that mount", unix.Unmount(dir, 0), true)
	after("an unmount, which the watch allows", unix.Unmount(dir, 0), false)
	after("a new mount", mount(), false)
	after("a new beginning", watch.Begin(dir), true)
}
