package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// Earlier releases noted in the folder of the daemon how new the last copy of the data was. This file reads and removes such a note.

// CopyFile is where the note is.
func (f *Dir) CopyFile() string { return f.marker("copied") }

// Copied returns the note, "" if there is none.
func (f *Dir) Copied() string {
	text, _ := os.ReadFile(f.CopyFile())
	return strings.TrimSpace(string(text))
}

// ForgetCopy removes the note.
func (f *Dir) ForgetCopy() error {
	err := os.Remove(f.CopyFile())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncNames(filepath.Dir(f.CopyFile())))
}
