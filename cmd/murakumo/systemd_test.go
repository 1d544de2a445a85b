package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

// supervisor is the notification socket of a service manager.
type supervisor struct {
	t    *testing.T
	conn *net.UnixConn
}

func supervise(t *testing.T) *supervisor {
	t.Helper()
	dir, err := os.MkdirTemp("", "mrk") // short enough for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	path := filepath.Join(dir, "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: path})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return &supervisor{t, conn}
}

// next returns the next notification. It skips WATCHDOG=1 unless watchdog is true.
func (s *supervisor) next(watchdog bool) string {
	s.t.Helper()
	s.conn.SetReadDeadline(time.Now().Add(time.Minute)) // for broken programs only
	for buf := make([]byte, 1000); ; {
		n, err := s.conn.Read(buf)
		if err != nil {
			s.t.Fatal(err)
		}
		if text := string(buf[:n]); watchdog || text != "WATCHDOG=1" {
			return text
		}
	}
}

// stored returns the descriptor of the next notification that has one, as systemd keeps it.
func (s *supervisor) stored() *os.File {
	s.t.Helper()
	control := make([]byte, 100)
	for {
		_, n, _, _, err := s.conn.ReadMsgUnix(make([]byte, 1000), control)
		if err != nil {
			s.t.Fatal(err)
		}
		messages, err := unix.ParseSocketControlMessage(control[:n])
		if err != nil {
			s.t.Fatal(err)
		}
		for _, m := range messages {
			fds, err := unix.ParseUnixRights(&m)
			if err != nil {
				s.t.Fatal(err)
			}
			return os.NewFile(uintptr(fds[0]), "stored")
		}
	}
}

// testConfig writes a configuration for a node on loopback and returns its path.
func testConfig(t *testing.T) (path string) {
	t.Helper()
	ip, dir := needs.Loopback(), t.TempDir()
	socks, err := os.MkdirTemp("", "mrk")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(socks) })
	path = filepath.Join(dir, "murakumo.yml")
	text := fmt.Sprintf("auth-key: 0123456789abcdef\nhost: %s, server-01\naddress: %s\nport: %s\ngossip-port: %s\nsocket: %s/s\nworking-dir: %s\n",
		ip, ip, needs.FreePort(ip), needs.FreePort(ip), socks, dir)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The daemon notifies the service manager when it is ready, while it is alive, and when
// it stops.
func TestSupervised(t *testing.T) {
	manager := supervise(t)
	t.Setenv("WATCHDOG_USEC", "400000")
	t.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	cmd := needs.Server("murakumo", "-c", testConfig(t))
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	if got := manager.next(true); got != "READY=1\nSTATUS=" {
		t.Errorf("first: %q", got)
	}
	for range 3 {
		if got := manager.next(true); got != "WATCHDOG=1" {
			t.Errorf("then: %q", got)
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if got := manager.next(false); got != "STOPPING=1\nEXTEND_TIMEOUT_USEC=150000000" {
		t.Errorf("at the end: %q", got)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v; its log:\n%s", err, &log)
	}
}

// In a restart, a mistake in the file does not stop the node: it keeps its configuration until the file is correct, also
// over another restart. The same holds for a file that is gone and for a DNS port that another program has.
func TestRestartWithMistake(t *testing.T) {
	manager := supervise(t)
	t.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	path := testConfig(t)
	key, hook := filepath.Join(filepath.Dir(path), "key"), filepath.Join(filepath.Dir(path), "hook")
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	good := strings.Replace(string(text), "0123456789abcdef", key, 1) + "alias:\n  - name: db\n    on-activate: " + hook + "\n"
	repair := func() {
		write(path, good)
		write(key, "/0123456789abcdef")
		write(hook, "#!/bin/sh\n")
	}
	other, err := net.ListenPacket("udp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	taken := regexp.MustCompile(`(?m)^port: .*`).ReplaceAllString(good, fmt.Sprintf("port: %d", other.LocalAddr().(*net.UDPAddr).Port))

	repair()
	var kept *os.File // nil before the first daemon has ended
	steps := []struct {
		spoil  func() // before the start
		status string // a part of it
	}{
		{func() {}, ""},
		{func() { write(path, good+"prot: 53\n") }, `prot: unknown key, did you mean "port"?`},
		{func() { write(path, good); os.Remove(key); os.Remove(hook) }, "auth-key: a mistake, which the log"},
		{func() { repair(); write(path, taken) }, "over UDP: address already in use: murakumo.test (pid "},
	}
	for i, step := range steps {
		step.spoil()
		cmd := needs.Server("murakumo", "-c", path)
		if kept != nil {
			cmd.Env, cmd.ExtraFiles = append(os.Environ(), "MURAKUMO_HANDOVER=3"), []*os.File{kept}
		}
		var log bytes.Buffer
		cmd.Stderr = &log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer cmd.Process.Kill()
		status := make(chan error, 1)
		go func() {
			status <- cmd.Wait()
			manager.conn.WriteToUnix([]byte("ended"), manager.conn.LocalAddr().(*net.UnixAddr))
		}()
		got, refused := strings.CutPrefix(manager.next(false), "READY=1\nSTATUS=")
		if !refused || !strings.Contains(got, step.status) || step.status == "" && got != "" {
			t.Fatalf("start %d: got %q, want %q", i+1, got, step.status)
		}
		if i == len(steps)-1 {
			repair()
			cmd.Process.Signal(syscall.SIGHUP)
			manager.next(false) // RELOADING=1
			if got := manager.next(false); got != "READY=1\nSTATUS=" {
				t.Errorf("corrected: %q", got)
			}
			cmd.Process.Signal(syscall.SIGTERM)
		} else {
			cmd.Process.Signal(syscall.SIGUSR1)
			if kept != nil {
				kept.Close()
			}
			kept = manager.stored()
			manager.stored().Close() // of the barrier: the daemon continues when it is closed
			manager.next(false)      // STOPPING=1
			manager.next(false)      // ended
		}
		if err := <-status; err != nil {
			t.Fatalf("start %d: %v\n%s", i+1, err, &log)
		}
		if i > 0 && !strings.Contains(log.String(), "this daemon runs with the configuration of the previous one") {
			t.Errorf("start %d: the log does not say that:\n%s", i+1, &log)
		}
	}
}

// A daemon that was started with -d start ignores the service manager in its
// environment. And if a service manager starts the daemon, it ignores `daemon: start`
// in the file.
func TestSupervisedOrNot(t *testing.T) {
	manager := supervise(t)
	path := testConfig(t)
	t.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	defer endDaemons(filepath.Dir(path))
	for _, command := range []string{"start", "stop"} {
		if out, err := needs.Command("murakumo", "-c", path, "-d", command).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	manager.conn.SetReadDeadline(time.Now().Add(-time.Second))
	if n, err := manager.conn.Read(make([]byte, 100)); err == nil {
		t.Errorf("got a notification of %d bytes", n)
	}

	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("daemon: start\n"); err != nil {
		t.Fatal(err)
	}
	cmd := needs.Server("murakumo", "-c", path)
	var out strings.Builder
	cmd.Stdout = &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	if got := manager.next(true); got != "READY=1\nSTATUS=" {
		t.Errorf("first: %q", got)
	}
	cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil || out.Len() > 0 {
		t.Errorf("%v; output: %s", err, &out)
	}
}
