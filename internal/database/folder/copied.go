package folder

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// This file notes in the folder of the daemon how new the last copy of the data was. If the disk of the data is missing at a start, a copy goes to
// another one, and this host confirms commits with it. When the disk is back, its data lack them.

// CopyFile is where the note is. Without it, all data count.
func (f *Folder) CopyFile() string { return f.marker("copied") }

// Copied returns the note, or "" before the first copy.
func (f *Folder) Copied() string {
	text, _ := os.ReadFile(f.CopyFile())
	return strings.TrimSpace(string(text))
}

// NoteCopy writes the note before the copy counts as complete. "" removes it.
func (f *Folder) NoteCopy(text string) error {
	file := f.CopyFile()
	if text == "" {
		err := os.Remove(file)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return errors.Join(err, syncNames(filepath.Dir(file)))
	}
	next := file + ".next"
	w, err := os.OpenFile(next, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = w.WriteString(text + "\n")
	if err := errors.Join(err, fsync(w), w.Close()); err != nil {
		return err
	}
	if err := os.Rename(next, file); err != nil {
		return err
	}
	return syncNames(filepath.Dir(file))
}
