// Package needs is for tests that run real servers and tools. With `go test -short`, as in `make quick`,
// they are skipped. The sandbox, test/sandbox/run, runs all of them: there, something missing is a failure.
//
// Such tests wait with Poll for what a server, a process or the kernel does.
package needs

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Less reports whether a large test has to do less: with -short, and under the race detector, which makes
// it several times slower. `make unit` also runs the tests with Large in their names without that.
func Less(t testing.TB) bool {
	t.Helper()
	if !strings.Contains(t.Name(), "Large") {
		t.Fatal("the name of a test that does less under the race detector contains Large: make unit finds it by that")
	}
	return Race || testing.Short()
}

// Poll calls check until it returns nil, for two minutes at most, and returns its last error. Use it only for what
// reports no event. Wait for our own code with a channel or in a testing/synctest bubble.
func Poll(check func() error) error {
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(10 * time.Millisecond) {
		err := check()
		if err == nil || time.Now().After(end) {
			return err
		}
	}
}

// FreePort returns a port that is free for TCP and UDP on these addresses, another one each time. Until the test listens on it, no other
// process of tests gets it. It is outside the range from which the kernel chooses ports.
func FreePort(hosts ...string) string {
next:
	for {
		port := strconv.Itoa(firstPort() + int(ports.Add(1)%portsOfProcess))
		for _, host := range hosts {
			at := net.JoinHostPort(host, port)
			l, err := net.Listen("tcp", at)
			if err != nil {
				continue next
			}
			l.Close()
			u, err := net.ListenPacket("udp", at)
			if err != nil {
				continue next
			}
			u.Close()
		}
		return port
	}
}

const portsOfProcess = 500

var ports atomic.Int64 // how many FreePort has tried

// firstPort returns the first port of this process. Packages are tested at the same time, and each has ports of its own: a socket
// that is open until the process ends has their name.
var firstPort = sync.OnceValue(func() int {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		panic(err)
	}
	for {
		first := 10_000 + portsOfProcess*rand.IntN(40)
		err := unix.Bind(fd, &unix.SockaddrUnix{Name: fmt.Sprintf("@murakumo-test-ports-%d", first)}) // its name is no file
		if err == nil {
			return first
		} else if err != unix.EADDRINUSE {
			panic(err)
		}
	}
})

// ClosedPort returns a port of 127.0.0.1 that refuses connections or, over udp, packets. It stays taken until the end of
// the test, so that no other server gets it.
func ClosedPort(t testing.TB, network string) int {
	t.Helper()
	kind := unix.SOCK_STREAM
	if network == "udp" {
		kind = unix.SOCK_DGRAM
	}
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(fd) })
	local := &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}
	if err := unix.Bind(fd, local); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	port := name.(*unix.SockaddrInet4).Port
	if network == "udp" { // the kernel refuses packets from all but the other end, which is itself
		if err := unix.Connect(fd, name); err != nil {
			t.Fatal(err)
		}
	}
	return port
}

// NoLeaks fails the test at its end if there are more goroutines or open files than now. Call it after the start of
// servers that run until then.
func NoLeaks(t testing.TB) {
	t.Helper()
	firstPort() // has a file open from the first call on
	used := func() (goroutines, files int) {
		all, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		return runtime.NumGoroutine(), len(all)
	}
	goroutines, files := used()
	t.Cleanup(func() {
		if err := Poll(func() error {
			if g, f := used(); g > goroutines || f > files {
				return fmt.Errorf("%d goroutines and %d files before, %d and %d now", goroutines, files, g, f)
			}
			return nil
		}); err != nil {
			stacks := make([]byte, 1<<20)
			t.Errorf("%v:\n%s", err, stacks[:runtime.Stack(stacks, true)])
		}
	})
}
