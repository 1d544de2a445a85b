package datadir

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"murakumo/internal/database/fault"
	"murakumo/internal/lib/fstab"
	"murakumo/internal/lib/shell"
)

// This file detects that the disk of a data directory is not mounted. The mount point then looks
// like an empty directory, and a copy would fill another disk.

// fstabFile lists the disks. It is a variable so that a test can replace it.
var fstabFile = "/etc/fstab"

// CheckDisk returns an error if the data directory belongs to a disk that is not mounted.
func (d *Dir) CheckDisk() error {
	_, err := d.missingDisk()
	return err
}

// missingDisk returns the mount point and an error if the disk of the data directory is not
// mounted.
func (d *Dir) missingDisk() (dir string, err error) {
	mounted, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", nil // unknown
	}
	path := d.target()
	if link, err := os.Readlink(path); err == nil { // the link dangles while the disk is missing
		path = link
		if !filepath.IsAbs(link) {
			path = filepath.Join(filepath.Dir(d.Path), link)
		}
	}
	units, _ := filepath.Glob("/etc/systemd/system/*.*/*.mount") // the enabled ones; the pattern is valid
	for _, file := range append(units, fstabFile) {
		text, _ := os.ReadFile(file) // it need not exist
		if dir := findMissing(path, mountPoints(string(text)), string(mounted)); dir != "" {
			return dir, fault.DiskMissing.With(fault.Mount{Directory: shell.Word(dir), File: file}).Err()
		}
	}
	return "", nil
}

// ExpectDisk returns an error if the disk that RecordDisk recorded last is not mounted now. Older
// files can be hidden below its mount point.
func (d *Dir) ExpectDisk() error {
	recorded, _ := os.ReadFile(d.stateFile("disk")) // it need not exist
	dir, err := d.missingDisk()
	dir, _ = filepath.EvalSymlinks(dir)
	if dir != string(recorded) {
		return nil // another disk has replaced it, or the missing disk is new
	}
	return err
}

// RecordDisk records the mount point of the data. If their disk is not mounted, it returns the result
// of ExpectDisk.
func (d *Dir) RecordDisk() error {
	if d.CheckDisk() != nil {
		return d.ExpectDisk()
	}
	if recorded, _ := os.ReadFile(d.stateFile("disk")); d.mountPoint() != string(recorded) {
		// A full state directory must not stop the server. The next start retries.
		_ = os.WriteFile(d.stateFile("disk"), []byte(d.mountPoint()), 0o600)
	}
	return nil
}

// mountPoint returns the mount point of the data directory, "/" for the root file system.
func (d *Dir) mountPoint() string {
	path := d.target()
	for path != "/" && !IsMountPoint(path) {
		path = filepath.Dir(path)
	}
	return path
}

// whereLine finds the mount point in a systemd unit.
var whereLine = regexp.MustCompile(`(?m)^\s*Where=(.*\S)`)

// mountPoints returns where disks are mounted at each boot, given the text of a unit or of
// /etc/fstab.
func mountPoints(text string) (all []string) {
	if unit := whereLine.FindStringSubmatch(text); unit != nil {
		return unit[1:]
	}
	for _, line := range fstab.Parse(text) {
		if !line.Has("noauto") {
			all = append(all, line.Where)
		}
	}
	return all
}

// findMissing returns the first mount point at or above a directory that is not mounted, or "". It
// does not access mounted file systems: they may hang.
func findMissing(path string, points []string, mountinfo string) string {
	mounted := map[string]bool{}
	for line := range strings.Lines(mountinfo) {
		if fields := strings.Fields(line); len(fields) > 4 {
			mounted[fstab.Unescape(fields[4])] = true
		}
	}
	for _, point := range points {
		if mounted[filepath.Clean(point)] {
			continue
		}
		resolved, err := filepath.EvalSymlinks(point)
		if err == nil && !mounted[resolved] && strings.HasPrefix(path+"/", resolved+"/") {
			return point
		}
	}
	return ""
}
