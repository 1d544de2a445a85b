package mysql

import (
	"context"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"murakumo/internal/database/service"
)

// RestartDue is part of [database.Restartable], as is Shutdown. The server reads its option files
// only when it starts, and does not tell what it has read. So each file counts that is newer.
func (s *Server) RestartDue(ctx context.Context) (string, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return "", err
	}
	defer c.close()
	_, rows, err := c.query(ctx, "SHOW GLOBAL STATUS LIKE 'Uptime'")
	if err != nil || len(rows) == 0 {
		return "", err
	}
	started := time.Now().Add(time.Second - time.Duration(number(rows[0][1]))*time.Second) // it counts whole seconds
	var changed []string
	for _, x := range s.home.readOptions().settings {
		if x.File == s.home.options || slices.Contains(changed, x.File) {
			continue
		}
		if info, err := os.Stat(x.File); err == nil && info.ModTime().After(started) {
			changed = append(changed, x.File)
		}
	}
	pid, _ := s.process()
	return service.Due(pid, changed), nil
}

func (s *Server) Shutdown(ctx context.Context) error {
	pid, running := s.process()
	if !running {
		return nil
	}
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop %s: %w", s.home.brand(), err)
	}
	return service.Until(ctx, s.home.brand()+" stops", func() (bool, error) {
		_, running := s.process()
		return !running, nil
	})
}
