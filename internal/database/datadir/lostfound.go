package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// LostAndFound is a folder on each new disk, where a repair of the file system puts what it finds.
const LostAndFound = "lost+found"

// ExpectLostAndFound returns an error if the owner of a server cannot read that folder on a disk. Only root can read a new one, and programs that read all
// of the data fail there.
func (o Owner) ExpectLostAndFound(disk string) error {
	found := filepath.Join(disk, LostAndFound)
	if info, err := os.Lstat(found); err != nil || !info.IsDir() || !o.has(disk) || !o.isDenied(found, os.O_RDONLY|syscall.O_DIRECTORY) {
		return nil
	}
	return fmt.Errorf("%s cannot read %s, so no host can copy the data or follow after a repair: run chown -R %[1]s %[3]s", o.Name, found, ShellWord(found))
}
