package datadir

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// RunningServer is the main process of a database server on this host.
type RunningServer struct {
	PID     int
	Data    string // its data directory, without links
	Program string // the path of its executable
	User    string
}

// RunningServers returns the servers that run one of some programs. A server works in its data
// directory, which has the file or subdirectory mark. Servers of containers are left out.
func RunningServers(mark string, programs ...string) (all []RunningServer) {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		program := ProgramOf(pid)
		if !slices.Contains(programs, filepath.Base(program)) {
			continue
		}
		data, _ := os.Readlink(dir + "/cwd") // it may have ended
		d := &Dir{Path: data, Programs: programs}
		isMainProcess := d.Owns(pid) && !d.Owns(parentOf(pid))
		if isMainProcess && Exists(filepath.Join(data, mark)) && runsAsOwner(dir+"/status", data) {
			all = append(all, RunningServer{PID: pid, Data: data, Program: program, User: userOf(dir + "/status")})
		}
	}
	return all
}

// runsAsOwner reports whether the status file of a process shows the owner of the data, or root. Any user can
// start a program with a server's name in a readable directory, and init would put that program into a unit.
func runsAsOwner(statusFile, data string) bool {
	info, err := os.Stat(data)
	if err != nil {
		return false
	}
	uid := statusField(statusFile, "Uid")
	return uid == "0" || uid == fmt.Sprint(info.Sys().(*syscall.Stat_t).Uid)
}

// ProgramOf returns the path of the executable of a process, or "" if it has ended.
func ProgramOf(pid int) string {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return strings.TrimSuffix(program, " (deleted)") // by an upgrade
}

// statusField returns the first value of a line in the status file of a process, or "".
func statusField(file, name string) string {
	text, _ := os.ReadFile(file) // the process may have ended
	_, rest, _ := strings.Cut(string(text), "\n"+name+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	value, _, _ = strings.Cut(value, "\t")
	return value
}

func parentOf(pid int) int {
	parent, _ := strconv.Atoi(statusField(fmt.Sprintf("/proc/%d/status", pid), "PPid"))
	return parent
}

// userOf returns the name of the user in the status file of a process, or else the user's number.
func userOf(statusFile string) string {
	uid := statusField(statusFile, "Uid")
	if u, err := user.LookupId(uid); err == nil {
		return u.Username
	}
	return uid
}

// IsSame reports whether two paths name one file or directory.
func IsSame(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return filepath.Clean(a) == filepath.Clean(b) || errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
