package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/database"
)

// This file keeps the data that a repair overwrites. The server saves them, and its save gets a second name. Clients can choose the
// directory and the name of a save, so files are used only with the rights of the server.

const (
	keptPrefix = "murakumo-discarded-"
	maxKept    = 3
	// saveLimit is how long a repair waits for the save, and savePoll the time between two looks at it.
	saveLimit = 10 * time.Minute
	savePoll  = 50 * time.Millisecond
)

// Keep is part of [program.Builtin].
func (c *controller) Keep(ctx context.Context, at database.Position) (file string, err error) {
	ctx, cancel := context.WithTimeout(ctx, saveLimit)
	defer cancel()
	s, err := c.settings(ctx)
	if err != nil {
		return "", err
	}
	// Not in c.disk: a takeover needs that, and does not wait for the disk of the data.
	return abandonable(ctx, func() (string, error) {
		p, err := c.process(s)
		if err != nil {
			return "", err
		}
		defer p.Release()
		if p.uid == 0 {
			return "", errors.New("the Redis server runs as root")
		}
		saved, err := c.save(ctx, s, at)
		if err != nil {
			return "", err
		}
		return keepSave(p, saved, fmt.Sprintf("%s%d-%d.rdb", keptPrefix, at.Timeline, at.Offset))
	})
}

// save lets a halted server save its data in the background, where it goes on responding. It returns the name of the file.
func (c *controller) save(ctx context.Context, s settings, at database.Position) (name string, err error) {
	for begun := false; ; {
		done := false
		err := c.with(ctx, s, func(x *session) error {
			v, err := x.look()
			switch {
			case err != nil, v.saving: // also a save that began earlier, with older data
				return err
			case v.Place != at.Offset:
				return errors.New("the Redis server has other data than when it was halted")
			case !begun:
				begun = true
				return x.all(command{"BGSAVE"})
			case v.saveFailed:
				return errors.New("the Redis server cannot save: its log has the reason")
			}
			replies, err := x.ask(command{"CONFIG", "GET", "dbfilename"})
			if err != nil {
				return err
			}
			name, done = replies[0].text, true
			return replies[0].err
		})
		if err != nil || done {
			return name, err
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(savePoll):
		}
	}
}

// plainPath matches a directory whose name is shown.
var plainPath = regexp.MustCompile(`^[\w./-]{1,200}$`)

// keepSave gives a save another name in the directory of the server, and returns that for people. The kernel names the directory,
// also that of a container.
func keepSave(p process, saved, name string) (string, error) {
	cwd := fmt.Sprintf("/proc/%d/cwd", p.Pid)
	dir, err := os.OpenRoot(cwd)
	if err != nil {
		return "", err
	}
	defer dir.Close()
	if err := (user{uid: p.uid}).do(func() error { return link(dir, saved, name) }); err != nil {
		return "", withoutPath(err)
	}
	if shown, _ := os.Readlink(cwd); plainPath.MatchString(shown) {
		return path.Join(shown, name), nil
	}
	return name + " beside the save of Redis", nil
}

// link gives a save a second name that only its owner can read, and removes the oldest of such files.
func link(dir *os.Root, saved, name string) error {
	list, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer list.Close()
	var disk unix.Statfs_t
	save, err := dir.Lstat(saved)
	if err = cmp.Or(err, unix.Fstatfs(int(list.Fd()), &disk)); err != nil {
		return err
	}
	if disk.Bavail*uint64(disk.Bsize)/2 < uint64(save.Size()) { // for the copy, and the next save beside that
		return errors.New("the disk has too little room")
	}
	_ = dir.Remove(name) // that of an attempt that failed later, if there was one
	if err := dir.Link(saved, name); err != nil {
		return err
	}
	if err := dir.Chmod(name, 0o600); err != nil {
		return errors.Join(withoutPath(err), withoutPath(dir.Remove(name)))
	}
	names, err := list.Readdirnames(maxNames)
	if err != nil && err != io.EOF {
		return err
	}
	var earlier []fs.FileInfo
	for _, other := range names {
		if other != name && strings.HasPrefix(other, keptPrefix) {
			if info, err := dir.Lstat(other); err == nil {
				earlier = append(earlier, info)
			}
		}
	}
	slices.SortFunc(earlier, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, old := range earlier[min(len(earlier), maxKept-1):] {
		_ = dir.Remove(old.Name()) // the next repair tries again
	}
	return list.Sync()
}
