package ports

import (
	"context"
	"fmt"
	"iter"
	"net/netip"
	"os"
	"slices"
	"strconv"

	"murakumo/internal/lib/netio"
)

// Server is a socket that accepts TCP connections. A program that starts again has another one.
type Server struct {
	At    netip.AddrPort
	Inode string
}

// Accepts reports whether connections to an address of this host come to the server.
func (s Server) Accepts(to netip.AddrPort) bool {
	return s.At.Port() == to.Port() && Covers(s.At.Addr(), to.Addr())
}

// file returns the name of the socket among the open files of a process.
func (s Server) file() string { return "socket:[" + s.Inode + "]" }

// Servers returns those of this host, or none if the kernel does not list them.
func Servers() (all []Server) {
	_ = netio.EachListener(func(at netip.AddrPort, inode uint32) { all = append(all, Server{at, fmt.Sprint(inode)}) })
	return all
}

// Processes returns a process for each server, as far as this one may see them. It reads the open
// files of this machine until it has all, or ctx is done.
func Processes(ctx context.Context, servers []Server) map[Server]int {
	if len(servers) == 0 {
		return nil
	}
	missing, found := map[string]Server{}, map[Server]int{}
	for _, s := range servers {
		missing[s.file()] = s
	}
	for pid, file := range openFiles(slices.Backward) { // a new socket mostly has a new process
		if len(missing) == 0 || ctx.Err() != nil {
			break
		}
		if s, isMissing := missing[file]; isMissing {
			found[s] = pid
			delete(missing, file)
		}
	}
	return found
}

// openFiles yields each open file of this machine, such as socket:[7], with the ID of its process.
// order gets these IDs sorted.
func openFiles(order func(pids []int) iter.Seq2[int, int]) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for _, pid := range order(numbersIn("/proc")) {
			for file := range filesOf(pid) {
				if !yield(pid, file) {
					return
				}
			}
		}
	}
}

// filesOf yields the open files of a process.
func filesOf(pid int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, fd := range numbersIn(fmt.Sprintf("/proc/%d/fd", pid)) {
			if file, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", pid, fd)); err == nil && !yield(file) {
				return
			}
		}
	}
}

// numbersIn returns the names in a folder that are numbers, in ascending order.
func numbersIn(folder string) (all []int) {
	entries, _ := os.ReadDir(folder) // its process may have ended
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all
}
