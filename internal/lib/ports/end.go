package ports

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// This file waits for the end of the processes that have a socket open.

// Masters returns the servers by their process, and those whose process is hidden under 0. Of a
// master and the workers that share its socket, it returns the master, because workers come and go.
func Masters(ctx context.Context, servers []Server) map[int][]Server {
	found := Processes(ctx, servers)
	byProcess := map[int][]Server{}
	for _, s := range servers {
		byProcess[found[s]] = append(byProcess[found[s]], s)
	}
	byMaster := map[int][]Server{}
	for pid, own := range byProcess {
		for pid != 0 && hasOpen(parentOf(pid), own[0]) {
			pid = parentOf(pid)
		}
		byMaster[pid] = append(byMaster[pid], own...)
	}
	return byMaster
}

// parentOf returns the parent of a process, or 0.
func parentOf(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // it may have ended
	_, rest, _ := strings.Cut(string(status), "\nPPid:\t")
	digits, _, _ := strings.Cut(rest, "\n")
	parent, _ := strconv.Atoi(digits)
	return parent
}

func hasOpen(pid int, s Server) bool {
	for file := range filesOf(pid) {
		if file == s.file() {
			return true
		}
	}
	return false
}

// AwaitEnd returns nil when a process has ended, and one of its servers with it. While other
// processes keep all the servers open, it waits for those.
func AwaitEnd(ctx context.Context, pid int, servers []Server) error {
	for {
		if err := awaitExit(ctx, pid); err != nil {
			return err
		}
		open := Servers()
		if slices.ContainsFunc(servers, func(s Server) bool { return !slices.Contains(open, s) }) {
			return nil
		}
		heirs := Masters(ctx, servers)
		if len(heirs[0]) > 0 {
			return ctx.Err()
		}
		for pid = range heirs {
			break
		}
	}
}

// awaitExit waits in the runtime's poller, so it needs neither a thread nor a timer.
func awaitExit(ctx context.Context, pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open process %d: %w", pid, err)
	}
	unix.SetNonblock(fd, true) // if that fails, so does Read
	process := os.NewFile(uintptr(fd), "pidfd")
	defer process.Close()
	defer context.AfterFunc(ctx, func() { process.Close() })()
	raw, err := process.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Read(func(fd uintptr) bool {
		for {
			ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
			if !errors.Is(err, unix.EINTR) {
				return ready > 0
			}
		}
	})
}
