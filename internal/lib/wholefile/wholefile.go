// Package wholefile replaces a file whole or not at all: it writes a draft in the same directory,
// and renames the draft. It never writes through a link, neither at the file nor at the draft.
package wholefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// private is the mode of a draft until it is complete and has its owner.
const private fs.FileMode = 0o600

// Options say how a file is written.
type Options struct {
	// Mode is the exact mode of the file, whatever the umask is.
	Mode fs.FileMode
	// Owner gets the file; nil: the user of this process.
	Owner *Owner
	// Draft is the path of the draft. With a fixed path, a write removes what a killed process has
	// left, but two writes must not run at once. "": a hidden file with a new name.
	Draft string
	// Sync flushes the draft to disk; nil: the write waits for no disk.
	Sync func(*os.File) error
	// Approve is called with the closed draft, just before the rename. Its error cancels the write.
	// It may be nil.
	Approve func(draft string) error
}

// Owner is a user and a group. An ID of -1 stands for the user or the group of this process.
type Owner struct{ UID, GID int }

// Write replaces or creates the file at path. After an error, the file is as before, and no draft
// is left. A power failure can undo the write: see [WriteDurably].
func Write(path string, content io.Reader, o Options) (err error) {
	var draft *os.File
	if o.Draft == "" {
		draft, err = os.CreateTemp(filepath.Dir(path), ".murakumo-")
	} else {
		draft, err = CreateDraft(o.Draft)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = os.Remove(draft.Name()) // the first error says more
		}
	}()
	if err := errors.Join(o.fill(draft, content), draft.Close()); err != nil {
		if o.Draft == "" { // the error has only the random name
			return fmt.Errorf("write %s: %w", path, err)
		}
		return err
	}
	if o.Approve != nil {
		if err := o.Approve(draft.Name()); err != nil {
			return err
		}
	}
	return os.Rename(draft.Name(), path)
}

// fill gives a draft its content, owner and mode.
func (o Options) fill(draft *os.File, content io.Reader) error {
	if _, err := io.Copy(draft, content); err != nil {
		return err
	}
	if o.Owner != nil {
		if err := draft.Chown(o.Owner.UID, o.Owner.GID); err != nil {
			return err
		}
	}
	// A file system without modes refuses each chmod, and can still have private files.
	if o.Mode != private || o.Owner != nil {
		if err := draft.Chmod(o.Mode); err != nil {
			return err
		}
	}
	if o.Sync == nil {
		return nil
	}
	return o.Sync(draft)
}

// WriteDurably is [Write], and returns when the disk has the content and the name. It ignores
// o.Sync. If only the name could not be flushed, the file is replaced despite the error.
func WriteDurably(path string, content io.Reader, o Options) error {
	o.Sync = (*os.File).Sync
	if err := Write(path, content, o); err != nil {
		return err
	}
	return SyncDirectory(filepath.Dir(path))
}

// CreateDraft creates a private, empty file in place of whatever has that path.
func CreateDraft(path string) (*os.File, error) {
	_ = os.Remove(path) // if something stays there, the next call fails
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, private)
}

// SyncDirectory flushes to disk which files a directory has.
func SyncDirectory(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("opening the folder to make the new name durable: %w", err)
	}
	return errors.Join(dir.Sync(), dir.Close())
}
