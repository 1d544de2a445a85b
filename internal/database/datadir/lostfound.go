package datadir

import (
	"os"
	"path/filepath"
	"syscall"

	"murakumo/internal/database/fault"
)

// LostAndFound is the directory on each new disk where fsck puts what it recovers.
const LostAndFound = "lost+found"

// ExpectLostAndFound returns an error if the owner of a server cannot read lost+found on a disk.
// Only root can read it on a new disk, and programs that read all data fail there.
func (o Owner) ExpectLostAndFound(disk string) error {
	found := filepath.Join(disk, LostAndFound)
	if info, err := os.Lstat(found); err != nil || !info.IsDir() {
		return nil
	}
	if !o.has(disk) || !o.isDenied(found, os.O_RDONLY|syscall.O_DIRECTORY) {
		return nil
	}
	return fault.LostAndFound.With(fault.Denial{User: o.Name, Path: found}).Err()
}
