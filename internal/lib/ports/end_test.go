package ports

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/testkit/needs"
)

// sharedSocket starts a master with a worker. Only they have the socket.
func sharedSocket(t *testing.T) (master *exec.Cmd, worker int, servers []Server) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(needs.Loopback())})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	socket, err := l.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	master = needs.Server("sh", "-c", "sleep 600 & echo $!; wait")
	master.ExtraFiles, master.SysProcAttr = []*os.File{socket}, &syscall.SysProcAttr{Setpgid: true}
	out, _ := master.StdoutPipe()
	if err := master.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		syscall.Kill(-master.Process.Pid, syscall.SIGKILL)
		master.Wait()
	})
	if _, err := fmt.Fscan(out, &worker); err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr).AddrPort()
	return master, worker, slices.DeleteFunc(Servers(), func(s Server) bool { return s.At != at })
}

// isAwaited returns an error unless this process has a pidfd of another one.
func isAwaited(pid int) error {
	for _, fd := range numbersIn("/proc/self/fdinfo") {
		if info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", fd)); strings.Contains(string(info), fmt.Sprintf("\nPid:\t%d\n", pid)) {
			return nil
		}
	}
	return fmt.Errorf("nothing waits for process %d", pid)
}

func TestServerEndsWithItsLastProcess(t *testing.T) {
	master, worker, servers := sharedSocket(t)
	if found := Masters(t.Context(), servers); len(found[master.Process.Pid]) == 0 {
		t.Fatalf("found %v, want the master %d", found, master.Process.Pid)
	}
	ended := make(chan error, 1)
	go func() { ended <- AwaitEnd(t.Context(), master.Process.Pid, servers) }()
	master.Process.Kill()
	err := needs.Poll(func() error {
		if len(ended) > 0 {
			t.Fatalf("it has returned while the worker serves: %v", <-ended)
		}
		return isAwaited(worker)
	})
	if err != nil {
		t.Fatal(err)
	}
	syscall.Kill(worker, syscall.SIGKILL)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestCancelledWaitIsNoEnd(t *testing.T) {
	_, worker, servers := sharedSocket(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- AwaitEnd(ctx, worker, servers) }()
	if err := needs.Poll(func() error { return isAwaited(worker) }); err != nil {
		t.Error(err)
	}
	cancel()
	if <-ended == nil {
		t.Error("it reports an end")
	}
}
