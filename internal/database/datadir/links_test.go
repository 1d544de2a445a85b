package datadir

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// linked is a host on which the owner of a data directory has made links to a directory of root.
type linked struct {
	t          *testing.T
	root, home string // home belongs to the owner
	f          *Dir
}

func newLinked(t *testing.T) linked {
	t.Helper()
	needs.Root(t)
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	o := Owner{Name: "nobody"}
	o.UID, _ = strconv.Atoi(nobody.Uid)
	o.GID, _ = strconv.Atoi(nobody.Gid)
	dir := t.TempDir()
	l := linked{t, filepath.Join(dir, "root"), filepath.Join(dir, "home"), &Dir{Path: filepath.Join(dir, "home/data"), StateDir: dir, Owner: o, Log: slog.New(slog.DiscardHandler)}}
	l.must(os.Chmod(filepath.Dir(dir), 0o755), os.Mkdir(l.root, 0o755), os.WriteFile(l.root+"/file", []byte("secret"), 0o600), os.Mkdir(l.root+"/empty", 0o755),
		os.MkdirAll(l.f.Path, 0o755), o.Chown(l.home), o.Chown(l.f.Path))
	return l
}

func (l linked) must(all ...error) {
	l.t.Helper()
	if err := errors.Join(all...); err != nil {
		l.t.Fatal(err)
	}
}

// list describes all that root has.
func (l linked) list() string {
	out, err := needs.Command("find", l.root, "-printf", "%p %u %m %s %l\n").Output()
	l.must(err)
	return string(out)
}

// TestLinksOfOwner: the owner of the data makes links to files of root, and root changes and reads
// nothing there.
func TestLinksOfOwner(t *testing.T) {
	data := func(l linked) error { return errors.Join(os.Remove(l.f.Path), os.Symlink(l.root, l.f.Path)) }
	for name, c := range map[string]struct {
		link func(l linked) error
		do   func(l linked) error
		ends bool // without an error
	}{
		"a new file":         {func(l linked) error { return os.Symlink(l.root+"/file", l.f.Path+"/x.murakumo") }, func(l linked) error { return l.f.Write(l.f.Path+"/x", "") }, true},
		"a file in a folder": {func(l linked) error { return os.Symlink(l.root, l.f.Path+"/pg_wal") }, func(l linked) error { return l.f.Write(l.f.Path+"/pg_wal/file", "") }, false},
		"a file to delete":   {data, func(l linked) error { return l.f.Remove(l.f.Path + "/file") }, false},
		"a file to read":     {func(l linked) error { return os.Symlink(l.root+"/file", l.f.Path+"/x") }, func(l linked) error { _, err := l.f.Owner.Read(l.f.Path + "/x"); return err }, false},
		"earlier data":       {data, func(l linked) error { return l.f.MakeRoom() }, false},
		"half a copy": {data, func(l linked) error {
			return errors.Join(os.WriteFile(l.f.stateFile(Copying), []byte(begun), 0o600), l.f.MakeRoom())
		}, false},
		"a marker": {data, func(l linked) error { return l.f.setAttribute("repairing") }, true},
		"an empty folder that root may not give away": {func(l linked) error { return errors.Join(os.Remove(l.f.Path), os.Symlink(l.root+"/empty", l.f.Path)) }, func(l linked) error { return l.f.MakeRoom() }, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLinked(t)
			l.must(c.link(l))
			before := l.list()
			if err := c.do(l); (err == nil) != c.ends {
				t.Errorf("it ends with %v", err)
			}
			if after := l.list(); after != before {
				t.Errorf("root has\n%snot\n%s", after, before)
			}
			if n, _ := unix.Listxattr(l.root, nil); n > 0 {
				t.Error("the folder of root has a marker")
			}
		})
	}
}

// TestOwnerOf: no user chooses as which other user the daemon acts.
func TestOwnerOf(t *testing.T) {
	l := newLinked(t)
	other := l.root + "/empty"
	link := func(target, name string, uid int) error {
		return errors.Join(os.Symlink(target, name), os.Lchown(name, uid, 0))
	}
	l.must(os.Chown(other, 1, 1), link(other, l.home+"/to-other", l.f.Owner.UID), link("data", l.home+"/to-own", l.f.Owner.UID), link(l.root, l.home+"/above", l.f.Owner.UID),
		link(other, l.root+"/to-other", 0), link(l.home+"/to-other", l.root+"/through", 0), link("loop", l.root+"/loop", 0))
	for path, want := range map[string]string{
		l.f.Path: "nobody", l.home + "/to-own": "nobody", l.home + "/missing": "nobody", l.root + "/missing/data": "nobody", l.root + "/loop": "nobody",
		other: "daemon", l.root + "/to-other": "daemon",
		l.home + "/to-other": "the owner of the link " + l.home + "/to-other", l.root + "/through": "the owner of the link " + l.home + "/to-other",
		l.home + "/above/empty": "the owner of the link " + l.home + "/above",
		other + "/missing":      "create it, and chown it to the user of the server",
	} {
		o, err := OwnerOf(path, "nobody")
		if got := o.Name; err != nil && !strings.HasSuffix(err.Error(), " "+want) || err == nil && got != want {
			t.Errorf("%s: %q, %v, want %s", path, got, err, want)
		}
	}
}

// TestServerOfAnotherUser: a link in place of the data directory lets root kill no server of
// another user.
func TestServerOfAnotherUser(t *testing.T) {
	l := newLinked(t)
	l.f.Programs = []string{"sleep"}
	l.f.SetOwner(l.f.Owner)
	server := needs.Server("sleep", "600")
	server.Dir = l.root
	l.must(os.Remove(l.f.Path), os.Symlink(l.root, l.f.Path), server.Start())
	t.Cleanup(func() { _ = server.Process.Kill(); _ = server.Wait() })
	if l.f.Owns(server.Process.Pid) {
		t.Error("root would kill it")
	}
	if l.must(l.f.Owner.Chown(l.root)); !l.f.Owns(server.Process.Pid) {
		t.Error("a server that uses the data of the owner is not found")
	}
}

// TestLinksOfPeople: data and configuration are often in another place.
func TestLinksOfPeople(t *testing.T) {
	l := newLinked(t)
	disk := filepath.Join(l.root, "disk") // nobody else can write beside it
	l.must(os.Mkdir(disk, 0o750), l.f.Owner.Chown(disk), os.Remove(l.f.Path), os.Symlink(disk, l.f.Path))
	l.must(l.f.Write(l.f.Path+"/old", "data"), l.f.MakeRoom(), l.f.Write(l.f.Path+"/new", ""), l.f.RemoveMarker(Copying))
	if kept := l.f.AsideDirs(); len(kept) != 1 || filepath.Dir(kept[0]) != l.root || !Exists(kept[0]+"/old") || Exists(disk+"/old") {
		t.Errorf("kept: %v", kept)
	}
	if info, err := os.Stat(disk); err != nil || info.Mode().Perm() != 0o750 || !l.f.isOwn(disk) {
		t.Errorf("the new folder: %v, %v", info, err)
	}
	l.must((&Dir{Path: l.root + "/empty", Owner: l.f.Owner}).create()) // a new disk belongs to root
	if !l.f.isOwn(l.root + "/empty") {
		t.Error("the server cannot use a new disk")
	}

	for _, folder := range []string{l.root, l.home} {
		file := folder + "/pg_hba.conf"
		l.must(os.WriteFile(l.root+"/managed", []byte("local"), 0o644), os.Symlink(l.root+"/managed", file), l.f.Edit(file, "local", "host", 0o640))
		managed, err := os.ReadFile(l.root + "/managed")
		info, err2 := os.Lstat(file)
		if l.must(err, err2); string(managed) != "local" || info.Mode() != 0o640 || !l.f.isOwn(file) {
			t.Errorf("a tool manages %q, and the server has %v", managed, info.Mode())
		}
	}

	l.must(os.Mkdir(l.home+"/config", 0o755))
	err := l.f.Write(l.home+"/config/pg_hba.conf", "")
	if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), l.home+" belongs to user") {
		t.Errorf("the owner may not write to a folder and could replace it: %v", err)
	}
}

// TestKeepWhereRootHelps: the directory above the data belongs to another user, or root has a
// directory among data that are on a disk of their own.
func TestKeepWhereRootHelps(t *testing.T) {
	l := newLinked(t)
	l.must(unix.Setxattr(l.f.Path, "security.selinux", []byte("system_u:object_r:tmp_t:s0"), 0)) // SELinux was switched off later
	l.must(l.f.Write(l.f.Path+"/old", ""), l.f.MakeRoom())

	l = newLinked(t)
	l.must(os.Chown(l.home, 1, 1), os.Chmod(l.home, 0o2775), os.Mkdir(l.f.Path+"/backup", 0o700), os.WriteFile(l.f.Path+"/backup/dump", nil, 0o600), l.f.Write(l.f.Path+"/old", ""))
	l.must(l.f.CheckSpaceForCopy(database.Source{}), l.f.MakeRoom(), l.f.RemoveMarker(Copying))
	if kept := l.f.AsideDirs(); len(kept) != 1 || !Exists(kept[0]+"/old") || !l.f.isOwn(l.f.Path) || Exists(l.f.Path+"/old") {
		t.Errorf("kept: %v", kept)
	}

	l.must(unix.Mount("tmpfs", l.f.Path, "tmpfs", 0, ""))
	t.Cleanup(func() { l.must(unix.Unmount(l.f.Path, 0)) })
	l.f.IgnoresDotDirs = true
	l.must(l.f.Owner.Chown(l.f.Path), l.f.Write(l.f.Path+"/a", ""), os.Mkdir(l.f.Path+"/backup", 0o700), os.WriteFile(l.f.Path+"/backup/dump", nil, 0o600), l.f.Write(l.f.Path+"/old", ""))
	l.must(os.Mkdir(l.f.Path+"/disk", 0o755), unix.Mount("tmpfs", l.f.Path+"/disk", "tmpfs", 0, ""))
	if err := l.f.MakeRoom(); err == nil || !Exists(l.f.Path+"/a") || len(l.f.Hidden()) > 0 {
		t.Errorf("some data were moved, and others not: %v, %v", err, l.f.Hidden())
	}
	l.must(unix.Unmount(l.f.Path+"/disk", 0), l.f.MakeRoom())
	if hidden := l.f.Hidden(); len(hidden) != 1 || !Exists(filepath.Join(l.f.Path, hidden[0], "backup/dump")) || !Exists(filepath.Join(l.f.Path, hidden[0], "old")) || Exists(l.f.Path+"/old") {
		t.Errorf("hidden: %v", hidden)
	}
}

// TestLostAndFound: no command asks for a directory of root to which the owner has made a link.
func TestLostAndFound(t *testing.T) {
	l := newLinked(t)
	l.must(os.Mkdir(filepath.Join(l.root, LostAndFound), 0o700), os.Symlink(filepath.Join(l.root, LostAndFound), filepath.Join(l.f.Path, LostAndFound)), os.Symlink(l.root, l.f.Path+"/pg_wal"))
	l.must(l.f.Owner.ExpectLostAndFound(l.f.Path), l.f.Owner.ExpectLostAndFound(l.f.Path+"/pg_wal"), l.f.Owner.ExpectLostAndFound(l.home+"/missing"))
}

// TestPIDWithTwoNames: a backup with hard links does not hide a running server. A hard link to a
// file of root is not read.
func TestPIDWithTwoNames(t *testing.T) {
	l := newLinked(t)
	own, other := l.f.Path+"/own.pid", l.f.Path+"/other.pid"
	l.must(l.f.Write(own, "7"), os.Link(own, l.root+"/backup"), os.Link(l.root+"/file", other))
	if text, err := l.f.ReadPID(other); err == nil {
		t.Errorf("before the owner is known, root reads %q", text)
	}
	l.f.SetOwner(l.f.Owner)
	if text, err := l.f.ReadPID(other); err == nil {
		t.Errorf("root reads %q", text)
	}
	if _, err := l.f.ReadPID(own); err != nil {
		t.Error(err)
	}
}
