package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file makes room for a copy of the data, and keeps the present ones aside.

// before is in the names of folders with earlier data.
const before = ".before-"

// target returns the folder to which the path leads. A copy beside a link could be on another disk.
func (f *Dir) target() string {
	if path, err := filepath.EvalSymlinks(f.Path); err == nil {
		return path
	}
	return f.Path
}

// CanKeep returns why a copy cannot keep the present data aside, nil if it can: a tenth of each disk has to stay free. The data can have
// other folders besides their own.
func (f *Dir) CanKeep(others ...string) error {
	path := f.target()
	if err := f.CanMove(); err != nil {
		return err
	}
	used := map[uint64]uint64{} // by disk
	for _, path := range append([]string{path}, others...) {
		disk := uint64(0)
		_ = filepath.WalkDir(path, func(_ string, x fs.DirEntry, err error) error { // the server deletes files meanwhile
			if err != nil {
				return nil
			}
			if strings.HasPrefix(x.Name(), before) || x.Name() == unfinished {
				return fs.SkipDir
			}
			if info, err := x.Info(); err == nil {
				file := info.Sys().(*syscall.Stat_t)
				disk = cmp.Or(disk, uint64(file.Dev))
				used[disk] += uint64(file.Blocks) * 512
			}
			return nil
		})
		if free, size := Space(path); free < used[disk]+size/10 {
			return fmt.Errorf("the disk of %s has no room for a second copy: %d of %d MB are free, and the data have %d MB", path, free>>20, size>>20, used[disk]>>20)
		}
	}
	return nil
}

// CanMove returns an error if the data are in a mount point, which cannot be renamed, and the server permits no folder for them there.
func (f *Dir) CanMove() error {
	if path := f.target(); IsMountPoint(path) && !f.HidesFolders {
		return fmt.Errorf("%s is a mount point, so its data cannot be kept aside", path)
	}
	return nil
}

// IsMountPoint reports whether a disk begins at a folder, so that it cannot be renamed.
func IsMountPoint(path string) bool {
	var here, above unix.Stat_t
	return unix.Stat(path, &here) == nil && unix.Stat(filepath.Dir(path), &above) == nil && here.Dev != above.Dev
}

// MakeRoom empties the data folder for a copy. It deletes the folder of an earlier copy, and keeps all else aside.
func (f *Dir) MakeRoom() error {
	path := f.target()
	files, err := f.content()
	if err := errors.Join(err, f.deleteUnfinished()); err != nil {
		return err
	}
	if len(files) > 0 {
		if Exists(f.copyMarker()) { // it stays with them, and goes last
			files = append(files, copyMarker)
		}
		if err := f.keep(path, files); err != nil {
			return fmt.Errorf("keep the present data aside: %w: move the content of the folder to another place", err)
		}
	} else if err := f.CheckDisk(); err != nil {
		return err
	} else if err := f.create(); err != nil {
		return err
	}
	if err := toDisk(path, syncfs); err != nil { // otherwise the earlier data can be back in their place, beside the marker
		return err
	}
	return f.beginCopy()
}

// create makes a folder for data, or gives an empty one to the owner of the server. Root does that only if root alone has chosen the place.
func (f *Dir) create() error {
	if f.isOwn(f.Path) {
		return nil
	}
	create := func() error {
		if err := os.MkdirAll(f.Path, 0o700); err != nil {
			return err
		}
		return f.Owner.Own(f.Path)
	}
	way := f.Path
	if !Exists(way) {
		way = filepath.Dir(way)
	}
	var err error
	if !f.Supplied && expectOnlyRoot(way) == nil {
		err = create()
	} else {
		err = f.Owner.Do(create)
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: if the data belong there, run install -d -m 700 -o %s %s", err, f.Owner.Name, f.target())
	}
	return err
}

// isOwn reports whether a folder belongs to the owner of the server.
func (f *Dir) isOwn(path string) bool {
	info, err := os.Stat(path)
	return err == nil && int(info.Sys().(*syscall.Stat_t).Uid) == f.Owner.UID
}

// Earlier returns the folders with data that were kept.
func (f *Dir) Earlier() []string {
	path := f.target()
	beside, _ := filepath.Glob(path + before + "*") // the pattern is valid unless the folder has a strange name
	inside, _ := filepath.Glob(filepath.Join(path, before+"*"))
	return append(beside, inside...)
}

// keep moves the data beside their folder, or into a hidden one if it is a mount point. Where the owner may not do it, root does: other users can control
// the folder above, and root can have folders among the data.
func (f *Dir) keep(path string, files []string) error {
	name := before + time.Now().Format("20060102-150405")
	aside, move := path+name, func() error { return f.replace(path, filepath.Base(path)+name) }
	if IsMountPoint(path) && f.HidesFolders {
		aside, move = filepath.Join(path, name), func() error { return f.hide(path, name, files) }
	}
	err := f.Owner.Do(move)
	if errors.Is(err, fs.ErrPermission) {
		err = move()
	}
	if err != nil {
		return err
	}
	f.Aside = aside
	f.Log.Warn("database: the earlier data were kept; delete them when nobody needs them", "folder", aside)
	if f.Kept != nil {
		f.Kept(aside)
	}
	return nil
}

// KeepLog puts a log outside of the data folder aside, whose files have this path with an ending. The earlier data need it.
func (f *Dir) KeepLog(path string) error {
	all, err := os.ReadDir(filepath.Dir(path))
	name := filepath.Base(path)
	all = slices.DeleteFunc(all, func(x fs.DirEntry) bool {
		return !strings.HasPrefix(x.Name(), name+".") || strings.HasPrefix(x.Name(), name+before)
	})
	if err != nil || len(all) == 0 {
		return err
	}
	aside := path + before + time.Now().Format("20060102-150405")
	err = f.Owner.Do(func() error {
		err := os.Mkdir(aside, 0o700)
		for _, x := range all {
			if err == nil {
				err = os.Rename(filepath.Join(filepath.Dir(path), x.Name()), filepath.Join(aside, x.Name()))
			}
		}
		return err
	})
	if err == nil {
		f.Log.Warn("database: the earlier log was kept; delete it when nobody needs it", "folder", aside)
	}
	return err
}

// Hidden returns the names of the folders with earlier data in the data folder itself. Each one is a line of a configuration.
func (f *Dir) Hidden() (names []string) {
	files, _ := os.ReadDir(f.Path) // it need not exist
	for _, x := range files {
		if strings.HasPrefix(x.Name(), before) && !strings.Contains(x.Name(), "\n") {
			names = append(names, x.Name())
		}
	}
	return names
}

// replace renames a folder and puts an empty one like it into its place: clients may need the socket in it, and the server its label of SELinux.
func (f *Dir) replace(path, aside string) error {
	above, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer above.Close()
	name := filepath.Base(path)
	info, err := above.Lstat(name)
	if err == nil {
		err = f.expectOwn(path, info)
	}
	if err != nil {
		return err
	}
	label := make([]byte, 256)
	n, _ := unix.Getxattr(path, "security.selinux", label)
	next := name + ".murakumo"
	_ = above.Remove(next) // a daemon that was killed has left it
	if err := f.makeIn(above, next, info.Mode().Perm(), label[:max(n, 0)]); err != nil {
		return err
	}
	if err := above.Rename(name, aside); err != nil {
		return err
	}
	return above.Rename(next, name)
}

// hide moves files into a new folder beside them, all or none.
func (f *Dir) hide(path, aside string, files []string) error {
	data, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer data.Close()
	info, err := data.Stat(".")
	if err == nil {
		err = f.expectOwn(path, info)
	}
	if err == nil {
		err = f.makeIn(data, aside, 0o700, nil)
	}
	if err != nil {
		return err
	}
	for i, name := range files {
		if err := data.Rename(name, filepath.Join(aside, name)); err != nil {
			for _, name := range files[:i] {
				err = errors.Join(err, data.Rename(filepath.Join(aside, name), name))
			}
			return errors.Join(err, data.Remove(aside))
		}
	}
	return nil
}

// expectOwn returns an error unless this is a folder of the owner of the server. Root moves no other one: a link could lead there.
func (f *Dir) expectOwn(path string, info fs.FileInfo) error {
	if !info.IsDir() || int(info.Sys().(*syscall.Stat_t).Uid) != f.Owner.UID {
		return fmt.Errorf("%s does not belong to %s", path, f.Owner.Name)
	}
	return nil
}

// makeIn makes a folder for the owner of the server. Another user may put something else into its place at once, so only an empty folder is given away.
func (f *Dir) makeIn(above *os.Root, name string, mode fs.FileMode, label []byte) error {
	if err := above.Mkdir(name, 0o700); err != nil {
		return err
	}
	parent, err := above.Open(".")
	if err != nil {
		return err
	}
	defer parent.Close()
	fd, err := unix.Openat(int(parent.Fd()), name, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0) // above would follow a link
	if err != nil {
		return err
	}
	folder := os.NewFile(uintptr(fd), filepath.Join(above.Name(), name))
	defer folder.Close()
	if files, err := folder.Readdirnames(1); len(files) > 0 || !errors.Is(err, io.EOF) {
		return fmt.Errorf("somebody else changes %s: %w", folder.Name(), err)
	}
	err = errors.Join(folder.Chown(f.Owner.UID, f.Owner.GID), folder.Chmod(mode))
	if err == nil && len(label) > 0 {
		err = unix.Fsetxattr(int(folder.Fd()), "security.selinux", label, 0)
		if errors.Is(err, unix.EPERM) { // SELinux is switched off, so nobody needs the label
			err = nil
		}
	}
	return err
}
