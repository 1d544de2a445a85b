package folder

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// LostAndFound is a folder on each new disk, where a repair of the file system puts what it finds.
const LostAndFound = "lost+found"

// OpenLostAndFound replaces that folder by one of the owner of the server, if it is directly in a folder of that owner. Only root can read a new one, and
// programs that read all of the data fail there. It returns an error if it has files: root may have a reason to hide them.
func (o Owner) OpenLostAndFound(path string) error {
	found := filepath.Join(path, LostAndFound)
	return o.Do(func() error {
		var outer, inner unix.Stat_t
		if unix.Stat(path, &outer) != nil || unix.Lstat(found, &inner) != nil || int(outer.Uid) != o.UID || inner.Uid != 0 || inner.Mode&unix.S_IFMT != unix.S_IFDIR {
			return nil
		}
		if err := unix.Rmdir(found); err != nil && !errors.Is(err, unix.ENOENT) { // another call can be faster
			return fmt.Errorf("%s cannot read %s, so no host can copy the data or follow after a repair: empty it, or run chown -R %[1]s %[2]s", o.Name, found)
		}
		_ = os.Mkdir(found, 0o700) // fsck makes one if it is missing
		return nil
	})
}
