package datadir

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"murakumo/internal/lib/wholefile"
)

// This file saves the transactions that a copy removes, so that they outlive the old data. The
// daemon never deletes them.

// removedSuffix ends the name of the directory with these files, beside the data directory.
const removedSuffix = ".removed"

// SavedFile is a file that was synced and read back. It is stored, so the JSON names never change.
type SavedFile struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
}

// SaveRemoved writes a file that only the owner can read, and returns when the disk has given it
// back. write runs as the owner. The name of the file has a hash of the content between prefix and
// extension, so no other file is replaced. The file takes at most half of the free space.
func (d *Dir) SaveRemoved(prefix, extension string, write func(io.Writer) error) (saved SavedFile, err error) {
	dir := d.target() + removedSuffix
	if err := d.createBeside(dir); err != nil {
		return SavedFile{}, err
	}
	err = d.Owner.Do(func() error {
		temp := filepath.Join(dir, "unfinished")
		defer os.Remove(temp)
		sum, err := writeHashed(temp, write)
		if err != nil {
			return err
		}
		saved = SavedFile{Path: filepath.Join(dir, prefix+"-"+sum[:12]+extension), SHA256: sum}
		if err := os.Rename(temp, saved.Path); err != nil {
			return err
		}
		return syncNames(dir)
	})
	if err == nil {
		err = d.readBack(saved)
	}
	if err != nil {
		return SavedFile{}, err
	}
	return saved, nil
}

// writeHashed creates and syncs a file, and returns the hash of what write has written.
func writeHashed(file string, write func(io.Writer) error) (sum string, err error) {
	w, err := wholefile.CreateDraft(file)
	if err != nil {
		return "", err
	}
	free, _ := Space(file)
	hash := sha256.New()
	buffer := bufio.NewWriter(io.MultiWriter(&quota{left: free / 2}, w, hash))
	err = errors.Join(write(buffer), buffer.Flush(), fsync(w), w.Close())
	return hex.EncodeToString(hash.Sum(nil)), err
}

// quota is a writer that fails after a number of bytes.
type quota struct{ left uint64 }

func (q *quota) Write(b []byte) (int, error) {
	if uint64(len(b)) > q.left {
		return 0, errors.New("they would take more than half of the free space")
	}
	q.left -= uint64(len(b))
	return len(b), nil
}

// readBack returns an error unless the disk has a saved file with its content.
func (d *Dir) readBack(saved SavedFile) error {
	return d.Owner.Do(func() error {
		r, err := openIf(saved.Path, unix.O_NOFOLLOW, func(*unix.Stat_t) bool { return true })
		if err != nil {
			return err
		}
		defer r.Close()
		_ = unix.Fadvise(int(r.Fd()), 0, 0, unix.FADV_DONTNEED) // a file system in memory has nothing but its cache
		hash := sha256.New()
		if _, err := io.Copy(hash, r); err != nil {
			return err
		}
		if hex.EncodeToString(hash.Sum(nil)) != saved.SHA256 {
			return fmt.Errorf("%s does not have what was written", saved.Path)
		}
		return nil
	})
}
