package state

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/wholefile"
)

// The room that the state takes in advance, in bytes. A service is in it several times: with its
// duty, its lease, the results of its checks, and what a restart keeps of these.
const (
	baseRoom       = 64 << 10
	roomPerService = 1 << 10
)

// twinFiles writes a file whole or not at all, and needs no free block or inode for that. The file
// has a spare beside it, and both have reserved room. A write fills the spare, and then the two
// exchange their names. So the name always leads to a whole file, which every release can read.
type twinFiles struct {
	services atomic.Int64
	// areNamesDurable reports that no crash can give the spare the name of the file again. Only the writer uses it.
	areNamesDurable bool
}

// write returns when data is durable at path. data is JSON, so blanks can follow it.
func (t *twinFiles) write(path string, data []byte) error {
	dir, spare := filepath.Dir(path), path+".new"
	if !t.areNamesDurable { // the last write, perhaps of another run, may have ended after the exchange
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := wholefile.SyncDirectory(dir); err != nil {
			return err
		}
	}
	if err := removeForeign(spare); err != nil {
		return err
	}
	if err := overwrite(spare, data); err != nil {
		return err
	}
	t.areNamesDurable = false
	if unix.Renameat2(unix.AT_FDCWD, spare, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE) != nil {
		// There is no file yet, or the file system cannot exchange names.
		if err := os.Rename(spare, path); err != nil {
			return err
		}
	}
	room := max(baseRoom+roomPerService*t.services.Load(), 2*int64(len(data)))
	if removeForeign(spare) == nil { // now, while the disk may have room for another one
		reserve(spare, room)
	}
	reserve(path, room)
	err := wholefile.SyncDirectory(dir)
	t.areNamesDurable = err == nil
	return err
}

// overwrite makes data the durable content of a file. It pads with blanks, because to shorten a file would free its room.
func overwrite(path string, data []byte) error {
	f, err := openForWriting(path)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		padding := slices.Repeat([]byte{' '}, max(0, int(info.Size())-len(data)))
		_, err = f.Write(slices.Concat(data, padding))
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// reserve takes room for a file without changing its content. If that fails, the next write tries again.
func reserve(path string, room int64) {
	if f, err := openForWriting(path); err == nil {
		_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, room)
		_ = f.Close()
	}
}

func openForWriting(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_WRONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0o600)
}

// removeForeign removes a link, and a file that others can read or have under another name, such as that of a backup.
func removeForeign(path string) error {
	info, err := os.Lstat(path)
	if err != nil || isPrivate(info) {
		return nil
	}
	return os.Remove(path)
}

func isPrivate(info fs.FileInfo) bool {
	stat := info.Sys().(*syscall.Stat_t)
	return info.Mode() == 0o600 && stat.Nlink == 1 && int(stat.Uid) == os.Geteuid()
}

// Replace writes a file whole or not at all, and returns when it is durable. It writes through no link at the path.
func Replace(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return wholefile.WriteDurably(path, bytes.NewReader(data), wholefile.Options{Mode: 0o600, Draft: path + ".new"})
}
