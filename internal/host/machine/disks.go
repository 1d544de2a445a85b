// Package machine finds out what is wrong with the machine of this daemon: its disks, links, files and programs.
package machine

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/core/problem"

	"golang.org/x/sync/singleflight"
)

const (
	// A file system is full if both less than this part and less than these bytes are free. Databases stop before it
	// has nothing left.
	fullPart, fullBytes = 100, 1 << 30
	// fullPatience is how long a disk that hangs may delay a report: the node that asks waits for 250 ms. writePatience is how long a
	// measurement waits for it.
	fullPatience, writePatience = 100 * time.Millisecond, 4 * time.Second
)

// asking has the question that waits for a disk. Each one takes a thread of the system, and the runtime ends a program with 10,000 of them.
var asking singleflight.Group

var statfs = syscall.Statfs // tests replace it

// FullDisks returns the file systems of this machine without space: a service whose data is there cannot write,
// although its check may succeed. These folders always count, also on a network file system. known is false if a
// disk did not answer in time.
func FullDisks(folders ...string) (full []problem.Problem, known bool) {
	return unlessHanging(strings.Join(folders, "\n"), fullPatience, func() []problem.Problem {
		mounts, _ := os.ReadFile("/proc/self/mountinfo") // without it, only these folders count
		return fullDisks(diskMounts(string(mounts)), folders, statfs)
	})
}

// unlessHanging returns what a look at a disk finds, and whether that came in time. Calls with the
// same key share one look.
func unlessHanging(key string, patience time.Duration, look func() []problem.Problem) ([]problem.Problem, bool) {
	select {
	case found := <-asking.DoChan(key, func() (any, error) { return look(), nil }):
		return found.Val.([]problem.Problem), true
	case <-time.After(patience):
		return nil, false
	}
}

// diskMounts returns a folder for each local disk that can be written, the shortest of several.
func diskMounts(mountinfo string) (folders []string) {
	byDevice := map[string]string{}
	for line := range strings.Lines(mountinfo) {
		// 36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - ext3 /dev/root rw,errors=continue, see proc(5)
		mount, disk, _ := strings.Cut(line, " - ")
		m, d := strings.Fields(mount), strings.Fields(disk)
		if len(m) < 5 || len(d) < 3 || !strings.HasPrefix(d[1], "/dev/") && d[0] != "zfs" || !slices.Contains(strings.Split(d[2], ","), "rw") {
			continue
		}
		folder := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(m[4])
		if before, known := byDevice[m[2]]; !known || len(folder) < len(before) {
			byDevice[m[2]] = folder
		}
	}
	for _, folder := range byDevice {
		folders = append(folders, folder)
	}
	slices.Sort(folders)
	return folders
}

// fullDisks returns which mounts and folders are on a file system without space. Each file system counts once. One without
// any of the folders explains no problem of a database or a voter.
func fullDisks(mounts, folders []string, statfs func(string, *syscall.Statfs_t) error) (full []problem.Problem) {
	hasFolder := map[syscall.Fsid]bool{}
	for _, folder := range folders {
		var s syscall.Statfs_t
		if statfs(folder, &s) == nil {
			hasFolder[s.Fsid] = true
		}
	}
	seen := map[syscall.Fsid]bool{}
	for _, folder := range slices.Concat(mounts, folders) {
		var s syscall.Statfs_t
		if statfs(folder, &s) != nil || s.Blocks == 0 || seen[s.Fsid] {
			continue
		}
		seen[s.Fsid] = true
		left := lackOfSpace(&s)
		if left == "" {
			continue
		}
		p := problem.DiskFull.With(problem.Space{Directory: cmp.Or(folder, "/"), Left: left})
		if left == noInodes {
			p = p.As(problem.DiskWithoutInodes.Row)
		}
		if !hasFolder[s.Fsid] {
			p.Explains = []problem.Code{problem.LogFails.Code}
		}
		full = append(full, p)
	}
	return full
}

const noInodes = "no inodes"

// lackOfSpace returns what is left of a file system that is full, otherwise "".
func lackOfSpace(s *syscall.Statfs_t) string {
	switch free := s.Bavail * uint64(s.Bsize); {
	case free < fullBytes && s.Bavail < s.Blocks/fullPart:
		return fmt.Sprintf("%d MB", free>>20)
	case s.Files > 0 && s.Ffree == 0:
		return noInodes
	}
	return ""
}

// WriteTime writes a small file into a folder, and returns how long that takes. It does not wait for a disk that hangs.
// Concurrent calls share one file and one result.
func WriteTime(folder string, write func(path string, data []byte) error) (seconds float64, err error) {
	path := filepath.Join(folder, "doctor")
	written := asking.DoChan(path, func() (any, error) {
		begin := time.Now()
		err := write(path, []byte("mrkmctl doctor measures how long this takes\n"))
		_ = os.Remove(path)
		return time.Since(begin).Seconds(), err
	})
	select {
	case r := <-written:
		return r.Val.(float64), r.Err
	case <-time.After(writePatience):
		return writePatience.Seconds(), nil
	}
}
