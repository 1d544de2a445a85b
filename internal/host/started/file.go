package started

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"murakumo/internal/lib/textfile"
	"murakumo/internal/lib/wholefile"
)

// folder is not the one of the control socket, which systemd removes when the daemon ends.
const folder = "/run/murakumo-units"

const maxSize = 16 << 20

// File is a [Store] at a path.
type File string

// FileOf returns the file of the daemon that has its state in a folder. So a second daemon on this
// machine, as that of `murakumo dev`, never takes the units of the first one for its own.
func FileOf(stateFolder string) File {
	if whole, err := filepath.Abs(stateFolder); err == nil {
		stateFolder = whole
	}
	return File(filepath.Join(folder, strings.ReplaceAll(strings.Trim(stateFolder, "/"), "/", "-")+".json"))
}

// Read returns the content of the file, nil if it does not exist.
func (f File) Read() ([]byte, error) {
	if _, err := os.Stat(string(f)); errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // only root starts units
		return nil, nil
	}
	data, _, err := textfile.Read(string(f), maxSize)
	return data, err
}

// Write replaces the file whole or not at all.
func (f File) Write(data []byte) error {
	path := string(f)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return wholefile.Write(path, bytes.NewReader(data), wholefile.Options{Mode: 0o644, Draft: path + ".new"})
}
