package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
)

// Stored data of 0.10 have the position of the last copy in the state directory. This file reads
// and removes such a record.

// CopyFile returns the path of the record.
func (d *Dir) CopyFile() string { return d.stateFile("copied") }

// Copied returns the record, or "" if there is none.
func (d *Dir) Copied() string {
	text, _ := os.ReadFile(d.CopyFile())
	return strings.TrimSpace(string(text))
}

// ForgetCopy removes the record.
func (d *Dir) ForgetCopy() error {
	err := os.Remove(d.CopyFile())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, syncNames(filepath.Dir(d.CopyFile())))
}
