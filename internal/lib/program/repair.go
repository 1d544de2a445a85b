package program

import (
	"io/fs"
	"path"
	"path/filepath"

	"murakumo/internal/lib/shell"
)

// Repair returns the end of a sentence about a file of the configuration: a colon, and a command with
// that file. It returns "" if another user can choose which file the command would change.
func (r Rules) Repair(command shell.Trusted, file string) string {
	if r.ForeignPath || !r.isFixed(file) {
		return ""
	}
	return string(": " + command + " " + shell.Word(file))
}

// isFixed reports whether only trusted users can change where a path leads. The file itself may belong to anybody.
func (r Rules) isFixed(file string) bool {
	r = r.withDefaults()
	r.ForeignPath, r.Refuse = true, func(Risk, string) bool { return true }
	if !path.IsAbs(file) {
		file, _ = filepath.Abs(file) // after an error, no file has that name
	}
	for range maxLinks {
		dir, _ := path.Split(file)
		folder, err := r.walk(dir)
		if err != nil {
			return false
		}
		info, err := r.Lstat(file)
		if err != nil {
			return false
		}
		isLink := info.Mode()&fs.ModeSymlink != 0
		// In a folder such as /tmp, each user can replace their own files.
		if !hasTrustedOwner(info) && (isLink || folder.Mode()&fs.ModeSticky != 0) {
			return false
		}
		if !isLink {
			return true
		}
		if file, err = r.Readlink(file); err != nil {
			return false
		}
		if !path.IsAbs(file) {
			file = dir + file
		}
	}
	return false
}
