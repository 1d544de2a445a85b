package mysql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

var errHangs = errors.New("an earlier write has not ended yet")

// ProbeDisk writes something small beside the data and beside the binary log, as a commit does. It commits nothing: the log of InnoDB has its room already,
// and a transaction in the binary log would wait for a replica.
func (s *Server) ProbeDisk(ctx context.Context) error {
	if !s.touching.TryLock() {
		return errHangs
	}
	ended := make(chan error, 1)
	go func() { // ends when the disk answers
		files := []string{filepath.Join(s.DataDir, "murakumo.touch")}
		if log := s.logElsewhere(); log != "" {
			files = append(files, log+".touch")
		}
		err := s.home.owner.Do(func() error {
			for _, f := range files {
				if err := touch(f); err != nil {
					return err
				}
			}
			return nil
		})
		s.touching.Unlock() // before the caller has the result, and can call again
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return fmt.Errorf("write to the disks of %s: %w", s.DataDir, ctx.Err())
	}
}

func touch(file string) error {
	_ = os.Remove(file) // a daemon that was killed has left it
	f, err := os.OpenFile(file, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 16<<10))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(file))
}
