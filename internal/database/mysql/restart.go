package mysql

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/database/service"
)

// RestartDue is part of [database.Restartable], as is Shutdown. The server reads its option files
// only when it starts, and does not tell what it has read. So each file counts that is newer.
func (s *Server) RestartDue(context.Context) (string, error) {
	pid, ticks, running := strings.Cut(s.run(), "-")
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil || !running {
		return "", err
	}
	started := time.Now().Add(time.Duration(number(ticks)+1)*tick - time.Duration(now.Nano()))
	changed := slices.DeleteFunc(s.home.readOptions().files, func(file string) bool {
		var x unix.Stat_t // tools can set the time of the content, but not that of the inode
		return file == s.home.options || unix.Stat(file, &x) != nil || !time.Unix(x.Ctim.Unix()).After(started)
	})
	return service.Due(int(number(pid)), changed), nil
}

// tick is the unit in which Linux tells the start of a process.
const tick = 10 * time.Millisecond

func (s *Server) Shutdown(ctx context.Context) error {
	pid, running := s.process()
	if !running {
		return nil
	}
	if err := unix.Kill(pid, unix.SIGTERM); err != nil {
		return fmt.Errorf("stop %s: %w", s.home.brand(), err)
	}
	return service.Until(ctx, s.home.brand()+" stops", func() (bool, error) {
		_, running := s.process()
		return !running, nil
	})
}
