package service

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// TestStart: the server goes on when the command that has started it is ended with its process group.
func TestStart(t *testing.T) {
	dir := t.TempDir()
	file, program := filepath.Join(dir, "pid"), filepath.Join(dir, "systemctl") // where systemd runs, this is called in its place
	if err := os.WriteFile(program, fmt.Appendf(nil, "#!/bin/sh\n[ \"$1\" = reset-failed ] && exit\nsleep 60 &\necho $! >%s\nwait\n", file), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	s := Service{Name: "the server", LastStart: &LogPosition{}, Log: func() []string { return nil }, Explain: func([]byte) string { return "" },
		Process: func() (int, bool) {
			text, _ := os.ReadFile(file)
			pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
			return pid, err == nil
		},
		Command: func(ctx context.Context) *exec.Cmd {
			cmd := exec.CommandContext(ctx, program)
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
			cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
			return cmd
		}}
	var background sync.WaitGroup
	if err := s.Start(t.Context(), &background); err != nil {
		t.Fatal(err)
	}
	background.Wait()
	pid, _ := s.Process()
	if _, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); err != nil {
		t.Fatalf("the server has ended with the command: %v", err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Error(err)
	}
}

// A server that has accepted a connection has started, whatever ends it later.
func TestConnectToEndedServer(t *testing.T) {
	s := Service{
		Name: "the server", LastStart: &LogPosition{}, Log: func() []string { return nil }, Explain: func([]byte) string { return "" },
		Process: func() (int, bool) { return 0, false },
	}
	connect := func(result error) string {
		_, err := Connect(t.Context(), s, func(context.Context) (int, error) { return 0, result })
		return fmt.Sprint(err)
	}
	for range 2 {
		s.NoteStart()
		if got := connect(syscall.ECONNREFUSED); !strings.HasPrefix(got, "the server does not start") {
			t.Errorf("before any connection: %s", got)
		}
		connect(nil)
		if got := connect(syscall.ECONNREFUSED); got != "the server has ended" {
			t.Errorf("after a connection: %s", got)
		}
	}
}
