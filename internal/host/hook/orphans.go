package hook

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"murakumo/internal/lib/procstat"
)

// orphanPoll is how often ReapOrphans looks for zombies. One zombie costs only a
// process id, but thousands of them use up all ids.
const orphanPoll = 10 * time.Second

// ReapOrphans waits for the processes that hooks and checks leave behind when they
// end, if the daemon is the first process of a container and so inherits them. It
// returns nil when ctx is done, or at once if the daemon is not process 1.
func ReapOrphans(ctx context.Context) error {
	if os.Getpid() != 1 {
		return nil
	}
	reapOrphans(ctx, orphanPoll)
	return nil
}

// reapOrphans reaps each child that was a zombie in two looks in a row. The daemon
// waits for the processes that it started itself within a moment; to reap one of
// those here would lose its exit status.
func reapOrphans(ctx context.Context, interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	zombies := map[int]bool{}
	for {
		before := zombies
		zombies = map[int]bool{}
		for _, pid := range zombieChildren() {
			if before[pid] {
				// An error means that it has been reaped.
				_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil)
				continue
			}
			zombies[pid] = true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// zombieChildren returns the children of this process that have ended and have not
// been waited for.
func zombieChildren() (pids []int) {
	self := os.Getpid()
	dirs, _ := filepath.Glob("/proc/[0-9]*") // fails only for a wrong pattern
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		stat, _ := procstat.Read(pid) // the process may be gone
		if stat.IsZombie && stat.Parent == self {
			pids = append(pids, pid)
		}
	}
	return pids
}
