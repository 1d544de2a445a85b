package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestKeepFiles: the disk has the files of a repair before it begins, only their owner reads them,
// and their number and size have limits.
func TestKeepFiles(t *testing.T) {
	l := newLinked(t)
	l.must(unix.Mount("tmpfs", l.home, "tmpfs", 0, "size=1m,mode=755")) // only root can create a directory beside the data
	t.Cleanup(func() { l.must(unix.Unmount(l.home, 0)) })
	log, all := l.f.Path+"/log", l.f.Path+".rewound"
	l.must(os.Mkdir(l.f.Path, 0o700), l.f.Owner.Chown(l.f.Path), l.f.Write(log, "rows"))

	var synced []string
	defer func(one func(*os.File) error) { fsync = one }(fsync)
	fsync = func(x *os.File) error { synced = append(synced, filepath.Base(x.Name())); return nil }
	first, err := l.f.KeepFiles("0", []string{log})
	l.must(err)
	if want := []string{"home", "log", "repair-unfinished", "data.rewound"}; !slices.Equal(synced, want) {
		t.Errorf("the disk has %v, want %v", synced, want)
	}
	if text, err := l.f.Owner.Read(first + "/log"); err != nil || string(text) != "rows" {
		t.Errorf("kept: %q, %v", text, err)
	}
	for _, path := range []string{all, first, first + "/log"} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o077 != 0 || !l.f.isOwn(path) {
			t.Errorf("others can read %s: %v, %v", path, info.Mode(), err)
		}
	}

	t.Log("a repair is repeated, and then others follow")
	l.must(l.f.Write(all+"/notes", ""), os.Chtimes(all+"/notes", time.Time{}, time.Unix(1, 0)))
	for i, name := range []string{"0", "0", "0", "0", "0", "1", "2", "3", "4", "5"} {
		if !Exists(first + "/log") {
			t.Fatalf("the first files are gone after %d calls", i)
		}
		kept, err := l.f.KeepFiles(name, []string{log})
		l.must(err, os.Chtimes(kept, time.Time{}, time.Now().Add(time.Duration(i)*time.Hour))) // the clock goes back after each
	}
	names := func() string {
		found, _ := filepath.Glob(all + "/*") // the pattern is valid
		return strings.ReplaceAll(fmt.Sprint(found), all+"/", "")
	}
	const want = "[notes repair-1 repair-2 repair-3 repair-4 repair-5]"
	if got := names(); got != want {
		t.Errorf("kept: %s", got)
	}

	t.Log("they would fit, and leave too little")
	l.must(l.f.Write(log, strings.Repeat("x", 400<<10)))
	if _, err := l.f.KeepFiles("6", []string{log}); err == nil || !strings.Contains(err.Error(), "make "+all+" a link") || names() != want {
		t.Errorf("%v; kept: %s", err, names())
	}
	other := l.root + "/empty"
	l.must(os.RemoveAll(all), l.f.Owner.Chown(other), os.Symlink(other, all))
	if _, err := l.f.KeepFiles("6", []string{log, l.root + "/file"}); !errors.Is(err, os.ErrPermission) {
		t.Errorf("a file of root: %v", err)
	}
	if _, err := l.f.KeepFiles("6", []string{log}); err != nil || !Exists(other+"/repair-6/log") {
		t.Errorf("the advice does not help: %v", err)
	}
}
