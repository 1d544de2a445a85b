package mysql

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/folder"
	"murakumo/internal/needs"
)

// TestKilledCopy: the daemon was killed during a copy, and mariadb-backup goes on. It would replace the log of the next copy.
func TestKilledCopy(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	data, program := filepath.Join(dir, "data"), filepath.Join(dir, "mariadb-backup")
	sleep, err := os.ReadFile("/bin/sleep")
	if err := errors.Join(err, os.WriteFile(program, sleep, 0o755), os.Mkdir(data, 0o755)); err != nil {
		t.Fatal(err)
	}
	earlier := needs.Server(program, "60")
	earlier.Dir = data
	if err := earlier.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = earlier.Process.Kill() })
	s := New(Options{Data: data, Self: netip.MustParseAddr("127.0.9.1"), Folder: dir, Log: slog.New(slog.DiscardHandler)})
	s.home = home{maria: true, options: filepath.Join(dir, "zz.cnf"), owner: folder.Owner{}}
	if _, err := s.Copy(t.Context(), database.Source{}); err == nil {
		t.Fatal("there is nothing to copy")
	}
	if err := earlier.Wait(); err == nil {
		t.Error("it has ended by itself")
	}
}

// TestDonorRestarts: after three failures of a repair, a host is out for minutes. The daemon of the primary may just be upgraded.
func TestDonorRestarts(t *testing.T) {
	s := New(Options{})
	s.home = home{maria: true}
	l, err := net.Listen("tcp", "127.0.9.9:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := l.Addr().(*net.TCPAddr).AddrPort()
	l.Close()
	from := database.Source{Host: addr.Addr(), Report: database.Report{Connect: fmt.Sprintf("copy=%d", addr.Port())}}
	if err := s.canReceive(t.Context(), from); err == nil {
		t.Fatal("the port is open")
	}
	again := make(chan net.Listener, 1)
	time.AfterFunc(20*time.Millisecond, func() {
		l, err := net.Listen("tcp", addr.String())
		if err != nil {
			t.Error(err)
		}
		again <- l
	})
	if err := s.awaitDonor(t.Context(), from); err != nil {
		t.Error(err)
	}
	if l := <-again; l != nil {
		l.Close()
	}
}
