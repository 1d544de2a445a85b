package changeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/config/setup/keepalived"
	"murakumo/internal/lib/textfile"
)

// This file finds the keepalived that runs on this host, and asks it what it has understood.

// processID is a process in /proc.
type processID int

func (p processID) path(name string) string { return fmt.Sprintf("/proc/%d/%s", p, name) }

// words returns a file whose words end with a zero byte, such as cmdline.
func (p processID) words(name string) []string {
	text, _ := os.ReadFile(p.path(name)) // it may have ended
	return strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
}

// variable returns a variable of its environment, "" if it has none.
func (p processID) variable(name string) string {
	for _, pair := range p.words("environ") {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// status returns a line of its status without the key.
func (p processID) status(key string) string {
	text, _ := os.ReadFile(p.path("status"))
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+key+":\t")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// shares reports whether it is in the same namespace as this process.
func (p processID) shares(namespace string) bool {
	own, _ := os.Readlink("/proc/self/ns/" + namespace)
	other, err := os.Readlink(p.path("ns/" + namespace))
	return err == nil && own == other
}

func (p processID) runsKeepalived() bool {
	program, _ := os.Readlink(p.path("exe"))
	return filepath.Base(strings.TrimSuffix(program, " (deleted)")) == "keepalived" // as after an upgrade
}

// isProven reports whether it is root's keepalived of this host. Each user can give a process that name.
func (p processID) isProven() bool {
	return p.runsKeepalived() && strings.HasPrefix(p.status("Uid"), "0\t0\t") && p.shares("net") && p.shares("pid")
}

// handles reports whether it has prepared for a signal, which would otherwise end it.
func (p processID) handles(signal syscall.Signal) bool {
	return slices.ContainsFunc([]string{"SigBlk", "SigCgt"}, func(key string) bool {
		mask, _ := strconv.ParseUint(p.status(key), 16, 64)
		return mask&(1<<(signal-1)) != 0
	})
}

// findKeepalived returns the main process of a keepalived in the network of this process, or 0. Of several, it prefers
// a proven one, and the one that runs with a file.
func findKeepalived(file string) (found processID) {
	var all []processID
	folders, _ := filepath.Glob("/proc/[0-9]*") // the pattern is valid
	for _, folder := range folders {
		pid, _ := strconv.Atoi(filepath.Base(folder))
		if p := processID(pid); (p.status("Name") == "keepalived" || p.runsKeepalived()) && p.shares("net") {
			all = append(all, p)
		}
	}
	for _, p := range all {
		parent, _ := strconv.Atoi(p.status("PPid"))
		switch {
		case slices.Contains(all, processID(parent)):
		case !p.isProven():
			found = cmp.Or(found, p)
		case p.start().uses(file):
			return p
		default:
			found = p
		}
	}
	return found
}

// start returns how a proven keepalived was started.
func (p processID) start() keepalivedStart {
	return keepalivedStart{keepalived.ParseFlags("the command line of keepalived", p.words("cmdline")[1:]), p.variable("PWD")}
}

const (
	dumpWithin = 10 * time.Second
	// dumpsLag is for how long further files are expected: each process of keepalived writes its own.
	dumpsLag = 500 * time.Millisecond
	dumpPoll = 20 * time.Millisecond
	maxDump  = 64 << 20
)

// dump makes keepalived write what it has understood, and returns that.
func (p processID) dump(ctx context.Context) (*keepalived.Dump, error) {
	process, err := os.FindProcess(int(p)) // first: it holds on to the process that is examined below
	if err != nil {
		return nil, err
	}
	defer process.Release()
	if !p.isProven() || !p.handles(syscall.SIGUSR1) {
		return nil, fmt.Errorf("the process %d is not known to be root's keepalived on this host, so it was not asked", p)
	}
	folder := p.variable("TMPDIR")
	if !filepath.IsAbs(folder) {
		folder = "/tmp"
	}
	ctx, cancel := context.WithTimeout(ctx, dumpWithin)
	defer cancel()
	d, err := awaitDump(ctx, p.path("root")+folder, 0, func() error { return process.Signal(syscall.SIGUSR1) }) // its /tmp can be private
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("it has not written %s/keepalived.data, as a file that only root can change, within %v after SIGUSR1", folder, dumpWithin)
	}
	return d, err
}

// awaitDump calls ask, and returns the dump that the owner writes afterwards. Every user can put files into that folder.
// It removes all dumps that the question has caused, also rejected ones: they have passwords, and others may be able to read them.
func awaitDump(ctx context.Context, folder string, owner uint32, ask func() error) (*keepalived.Dump, error) {
	pattern := folder + "/keepalived*.data" // with data_use_instance, the name has that of the instance
	before := map[string]fs.FileInfo{}
	names, _ := filepath.Glob(pattern)
	for _, name := range names {
		before[name], _ = os.Lstat(name)
	}
	asked := time.Now().Add(-2 * time.Second) // the clocks of file systems are coarse
	if err := ask(); err != nil {
		return nil, err
	}
	isNew := func(name string, info fs.FileInfo) bool {
		old := before[name]
		return info.ModTime().After(asked) && (old == nil || !os.SameFile(old, info) || !old.ModTime().Equal(info.ModTime()))
	}
	defer removeDumps(pattern, owner, isNew)
	for {
		names, _ := filepath.Glob(pattern)
		for _, name := range names {
			if text, info := readOwned(name, owner); info != nil && isNew(name, info) {
				if d := keepalived.ParseDump(text); d != nil {
					return d, nil
				}
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(dumpPoll):
		}
	}
}

// dumpName matches the files that the processes of keepalived write.
var dumpName = regexp.MustCompile(`^keepalived(_parent|_check|_bfd)?(\..*)?\.data$`)

// removeDumps removes the new dumps of an owner, also those that appear a moment later.
func removeDumps(pattern string, owner uint32, isNew func(name string, info fs.FileInfo) bool) {
	for range dumpsLag / dumpPoll {
		time.Sleep(dumpPoll)
		names, _ := filepath.Glob(pattern)
		for _, name := range names {
			info, err := os.Lstat(name)
			if err != nil || !dumpName.MatchString(filepath.Base(name)) {
				continue
			}
			if info.Mode().IsRegular() && info.Sys().(*syscall.Stat_t).Uid == owner && isNew(name, info) {
				_ = os.Remove(name) // the comparison holds all the same
			}
		}
	}
}

// readOwned returns a regular file that only its owner can have written and named, or no information.
func readOwned(name string, owner uint32) (string, fs.FileInfo) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return "", nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return "", nil
	}
	if stat := info.Sys().(*syscall.Stat_t); stat.Uid != owner || stat.Nlink != 1 || info.Mode()&0o022 != 0 {
		return "", nil
	}
	text, err := textfile.ReadAll(f, maxDump)
	if err != nil {
		return "", nil
	}
	return string(text), info
}
