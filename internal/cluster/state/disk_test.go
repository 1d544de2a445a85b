package state

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/core/failover"
	"murakumo/internal/core/lease"
	"murakumo/internal/testkit/needs"
)

// smallDisk returns the folder of an empty file system, and what takes all its blocks and inodes.
func smallDisk(t *testing.T) (dir string, fill func()) {
	needs.Root(t)
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4m,nr_inodes=8"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	files := 0
	return dir, func() {
		for range 8 {
			files++
			if err := os.WriteFile(fmt.Sprintf("%s/other-%d", dir, files), make([]byte, 4<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("the disk is not full: %v", err)
			}
		}
	}
}

// A standby has a small state. On a full disk it takes over many services, restarts several times, and is drained.
func TestFullDisk(t *testing.T) {
	const services = 500
	dir, fill := smallDisk(t)
	open := func() *File {
		s := Open(dir, owner, slog.New(slog.DiscardHandler))
		s.MakeRoom(services)
		return s
	}
	s := open()
	s.Begin()
	s.wait(time.Minute)
	for run := range 3 {
		fill() // another program takes all that the last run has freed
		kept := &Kept{At: time.Now(), Boot: BootID(), Duty: map[string]bool{}, Leases: map[string]lease.Handover{}}
		for i := range services {
			name := fmt.Sprintf("the-service-of-customer-%04d", i)
			kept.Duty[name], kept.Leases[name] = true, lease.Handover{Boot: BootID()}
			s.NoteDuty(name, failover.Memory{Number: 1, Activated: 1, Owes: true})
		}
		why := fmt.Sprint("drained in run ", run)
		if err := s.StoreHold("", Hold{Kind: "drain", Why: why}, time.Minute); err != nil {
			t.Fatal(err)
		}
		s.Keep(kept)
		s.End()
		s.wait(time.Minute)

		s = open()
		if got := len(s.TakeKept(time.Hour).Leases); got != services {
			t.Fatalf("run %d has kept %d leases", run, got)
		}
		if h, _ := s.Hold("web"); h.Why != why {
			t.Fatalf("run %d has left the drain %q", run, h.Why)
		}
		s.Begin()
		s.wait(time.Minute)
	}
}

// The name of the state leads to the last whole one, whatever a crash or a person has left in the folder.
func TestTwinFiles(t *testing.T) {
	for name, leave := range map[string]func(path, other string) error{
		"half a write":     func(path, _ string) error { return os.WriteFile(path+".new", []byte(`{"a long text that ends`), 0o600) },
		"a link":           func(path, other string) error { return os.Symlink(other, path) },
		"a link as spare":  func(path, other string) error { return os.Symlink(other, path+".new") },
		"a linked backup":  func(path, other string) error { return os.Link(other, path) },
		"a readable state": func(path, _ string) error { return os.WriteFile(path, []byte("{}"), 0o644) },
	} {
		dir := t.TempDir()
		path, other := filepath.Join(dir, "state.json"), filepath.Join(dir, "other")
		if err := errors.Join(os.WriteFile(other, []byte("kept"), 0o600), leave(path, other)); err != nil {
			t.Fatal(err)
		}
		var twins twinFiles
		for _, state := range []string{`"the first"`, `"the second"`, `3`, `4`} {
			if err := twins.write(path, []byte(state)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			text, _ := os.ReadFile(path)
			if info, err := os.Lstat(path); strings.TrimSpace(string(text)) != state || err != nil || info.Mode() != 0o600 {
				t.Errorf("%s: got %q, want %s in a private file (%v)", name, text, state, err)
			}
		}
		if text, _ := os.ReadFile(other); string(text) != "kept" {
			t.Errorf("%s: another file has %q", name, text)
		}
	}
}
