package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// This file finds out that the disk of a data folder is not mounted. Its mount point looks like an empty folder then, and a copy would fill another disk.

// fstab names the disks. It is a variable because a test has another one.
var fstab = "/etc/fstab"

// CheckDisk returns an error if the data folder belongs to a disk that is not mounted.
func (f *Dir) CheckDisk() error {
	_, err := f.missingDisk()
	return err
}

// missingDisk returns where the disk of the data folder has to be mounted, and an error, if it is not.
func (f *Dir) missingDisk() (dir string, err error) {
	mounted, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return "", nil // nobody knows
	}
	path := f.target()
	if link, err := os.Readlink(path); err == nil { // it leads nowhere while the disk is missing
		if path = link; !filepath.IsAbs(link) {
			path = filepath.Join(filepath.Dir(f.Path), link)
		}
	}
	units, _ := filepath.Glob("/etc/systemd/system/*.*/*.mount") // the enabled ones; the pattern is valid
	for _, file := range append(units, fstab) {
		text, _ := os.ReadFile(file) // it need not exist
		if dir := findMissing(path, mountPoints(string(text)), string(mounted)); dir != "" {
			return dir, fmt.Errorf("its disk is not mounted: run mount %s; if the disk is gone, delete it from %s", dir, file)
		}
	}
	return "", nil
}

// ExpectDisk returns an error if the data were on a disk when NoteDisk saw them last, and that is not mounted now: earlier files can be below
// its mount point.
func (f *Dir) ExpectDisk() error {
	noted, _ := os.ReadFile(f.marker("disk")) // it need not exist
	dir, err := f.missingDisk()
	if dir, _ = filepath.EvalSymlinks(dir); dir != string(noted) {
		return nil // another disk has taken its place, or it is a new one
	}
	return err
}

// NoteDisk notes the disk of the data if it is mounted. Otherwise it is ExpectDisk.
func (f *Dir) NoteDisk() error {
	if f.CheckDisk() != nil {
		return f.ExpectDisk()
	}
	if noted, _ := os.ReadFile(f.marker("disk")); f.disk() != string(noted) {
		_ = os.WriteFile(f.marker("disk"), []byte(f.disk()), 0o600) // a full disk of the daemon must not stop the server. The next start repeats it
	}
	return nil
}

// disk returns where that of the folder is mounted, "/" for that of the system.
func (f *Dir) disk() string {
	path := f.target()
	for path != "/" && !IsMountPoint(path) {
		path = filepath.Dir(path)
	}
	return path
}

// unescape replaces what stands for white space in /etc/fstab and mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// where finds the mount point in a unit of systemd.
var where = regexp.MustCompile(`(?m)^\s*Where=(.*\S)`)

// mountPoints returns where disks are mounted at each start, from the text of a unit or of /etc/fstab.
func mountPoints(text string) (all []string) {
	if unit := where.FindStringSubmatch(text); unit != nil {
		return unit[1:]
	}
	for line := range strings.Lines(text) {
		if x := strings.Fields(line); len(x) >= 4 && x[0][0] != '#' && !slices.Contains(strings.Split(x[3], ","), "noauto") {
			all = append(all, unescape(x[1]))
		}
	}
	return all
}

// findMissing returns the first mount point at or above a folder that is not mounted, or "". It does not touch the mounted ones: they may hang.
func findMissing(path string, points []string, mountinfo string) string {
	mounted := map[string]bool{}
	for line := range strings.Lines(mountinfo) {
		if x := strings.Fields(line); len(x) > 4 {
			mounted[unescape(x[4])] = true
		}
	}
	for _, point := range points {
		if mounted[filepath.Clean(point)] {
			continue
		}
		if real, err := filepath.EvalSymlinks(point); err == nil && !mounted[real] && strings.HasPrefix(path+"/", real+"/") {
			return point
		}
	}
	return ""
}
