package folder

import (
	"errors"
	"os"
	"testing"
)

// TestEnter: the owner of a server may enter a closed folder that the server needs, and gets no other rights.
func TestEnter(t *testing.T) {
	for name, c := range map[string]struct {
		close   func(l linked) error
		path    string // from the folder of all
		changed bool
		mode    os.FileMode // of that path afterwards
		own     bool
	}{
		"an open folder":              {func(l linked) error { return nil }, "home/data", false, 0o755, true},
		"the owner's":                 {func(l linked) error { return os.Chmod(l.f.Path, 0o600) }, "home/data", true, 0o700, true},
		"root's, in one of the owner": {func(l linked) error { return errors.Join(os.Chown(l.f.Path, 0, 0), os.Chmod(l.f.Path, 0o700)) }, "home/data", false, 0o700, false},
		"root's, further below one of the owner": {func(l linked) error {
			return errors.Join(os.Chown(l.f.Path, 0, 0), os.Mkdir(l.f.Path+"/closed", 0o700))
		}, "home/data/closed", false, 0o700, false},
		"root's":                     {func(l linked) error { return os.Chmod(l.root, 0o700) }, "root", true, 0o710, false},
		"root's, for its group":      {func(l linked) error { return os.Chmod(l.root, 0o770) }, "root", true, 0o710, false},
		"root's above it":            {func(l linked) error { return os.Chmod(l.root, 0o700) }, "root/empty", true, 0o755, false},
		"one of another group":       {func(l linked) error { return errors.Join(os.Chown(l.root, 0, 1), os.Chmod(l.root, 0o750)) }, "root", false, 0o750, false},
		"one of another user":        {func(l linked) error { return errors.Join(os.Chown(l.root, 1, 0), os.Chmod(l.root, 0o700)) }, "root", false, 0o700, false},
		"a link of the owner to one": {func(l linked) error { return errors.Join(os.Chmod(l.root, 0o700), os.Symlink(l.root, l.home+"/link")) }, "home/link", false, 0o700, false},
		"below a link of the owner to root": {func(l linked) error {
			return errors.Join(os.Chmod(l.root+"/empty", 0o700), os.Symlink(l.root, l.home+"/link"))
		}, "home/link/empty", false, 0o700, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLinked(t)
			l.must(c.close(l))
			path := l.home + "/../" + c.path
			changed, err := l.f.Owner.Enter(path)
			info, err2 := os.Stat(path)
			l.must(err2)
			if changed != c.changed || info.Mode().Perm() != c.mode || l.f.isOwn(path) != c.own {
				t.Errorf("changed: %t, %v; it has the mode %o, and is the owner's: %t", changed, err, info.Mode().Perm(), l.f.isOwn(path))
			}
		})
	}
}
