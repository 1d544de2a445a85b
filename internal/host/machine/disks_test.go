package machine

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/core/problem"
)

// TestFullDisks: of a machine with a full disk for its database, only that one is named, and once. The others are small,
// large, read-only or in memory.
func TestFullDisks(t *testing.T) {
	folders := diskMounts(`22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
30 22 8:1 /etc/hosts /etc/hosts rw,relatime - ext4 /dev/sda1 rw
31 22 8:17 / /var/lib/my\040sql ro,relatime - xfs /dev/sdb1 rw,noquota
32 22 7:0 / /snap/core ro - squashfs /dev/loop0 ro
33 22 0:5 / /dev/shm rw - tmpfs tmpfs rw
34 22 8:33 / /srv rw - ext4 /dev/sdc1 rw
35 22 8:49 / /mail rw - ext4 /dev/sdd1 rw
36 22 0:50 / /gone rw - ext4 /dev/sde1 rw
`)
	if want := []string{"/", "/gone", "/mail", "/srv", "/var/lib/my sql"}; !slices.Equal(folders, want) {
		t.Fatalf("%q, want %q", folders, want)
	}
	disks := map[string]syscall.Statfs_t{
		"/":                {Blocks: 1000, Bavail: 11, Files: 10, Ffree: 1, Fsid: syscall.Fsid{X__val: [2]int32{1}}},
		"/var/lib/my sql":  {Blocks: 1 << 20, Bavail: 1000, Fsid: syscall.Fsid{X__val: [2]int32{2}}},
		"/srv":             {Blocks: 1 << 30, Bavail: 1 << 20, Fsid: syscall.Fsid{X__val: [2]int32{3}}},
		"/mail":            {Blocks: 1000, Bavail: 900, Files: 10, Fsid: syscall.Fsid{X__val: [2]int32{4}}},
		"/var/lib/my sql/": {Blocks: 1 << 20, Bavail: 1000, Fsid: syscall.Fsid{X__val: [2]int32{2}}}, // the state folder
	}
	got := fullDisks(folders, []string{"/var/lib/my sql/"}, func(path string, s *syscall.Statfs_t) error {
		found, ok := disks[path]
		if !ok {
			return syscall.ENOENT
		}
		found.Bsize = 4096
		*s = found
		return nil
	})
	var texts []string
	for _, p := range got {
		texts = append(texts, p.Arguments["directory"]+": "+p.Arguments["left"])
		if remedy := p.Words("a", "").Remedy; strings.Contains(remedy, "df -i") != (p.Arguments["directory"] == "/mail") {
			t.Errorf("%s: %s", p.Arguments["directory"], remedy)
		}
		if explains := slices.Contains(p.Explains, problem.Unfollowing.Code); explains == (p.Arguments["directory"] == "/mail") {
			t.Errorf("%s explains a replica that does not follow: %v", p.Arguments["directory"], explains)
		}
	}
	if want := []string{"/mail: no inodes", "/var/lib/my sql: 3 MB"}; !slices.Equal(texts, want) {
		t.Errorf("%q, want %q", texts, want)
	}
}

// A disk hangs for hours, and the daemon asks again and again. That must not take a thread each time.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		works := make(chan struct{})
		statfs = func(string, *syscall.Statfs_t) error {
			asked.Add(1)
			<-works
			return syscall.EIO
		}
		defer func() { statfs = syscall.Statfs }()
		for range 10 {
			if _, known := FullDisks("/hangs"); known {
				t.Error("a disk that hangs counts as not full")
			}
		}
		if n := asked.Load(); n != 1 {
			t.Errorf("%d threads wait for the disk", n)
		}
		close(works)
		synctest.Wait()
	})
}

// Two people run mrkmctl doctor at once. They do not write one file at the same time, or one of them reads that the disk is broken.
func TestWriteTimeOfTwo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		writing := map[string]bool{}
		write := func(path string, _ []byte) error {
			if writing[path] {
				t.Errorf("two write %s", path)
			}
			writing[path] = true
			time.Sleep(time.Second)
			delete(writing, path)
			return nil
		}
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() {
				if took, err := WriteTime("/here", write); took != 1 || err != nil {
					t.Errorf("took %v s: %v", took, err)
				}
			})
			synctest.Wait()
		}
		both.Wait()
	})
}
