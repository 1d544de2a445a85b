package redis

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// This file removes the zeros that a power failure leaves at the end of the append-only file: a file
// system can store the new size of a file before its new content. Redis loads a file that ends in
// the middle of a command, but refuses one that ends with zeros. Each command ends with a line
// break, so these zeros belong to no complete command.

const (
	// maxZeros is more than a server writes between two syncs. More zeros are another kind of damage.
	maxZeros = 64 << 20
	// maxManifest is how much of a manifest is read. A line has about 60 bytes.
	maxManifest = 1 << 20

	// A snapshot ends with this byte and a checksum, which can be zero.
	snapshotEnd  = 0xff
	checksumSize = 8
)

// appendOnlySettings say where the append-only file is, and how the server loads it.
type appendOnlySettings struct {
	enabled        bool
	loadsTruncated bool
	dir            string // the directory of the server
	subdir, name   string // appenddirname and appendfilename
}

// manifest is the list of the parts of the append-only file, since Redis 7.
func (a appendOnlySettings) manifest() string { return path.Join(a.dir, a.subdir, a.name+".manifest") }

// singleFile is the append-only file of a server without a manifest.
func (a appendOnlySettings) singleFile() string { return path.Join(a.dir, a.name) }

// openLastPart opens the file to which the server appends. Earlier parts are never cut: the
// commands after the gap would apply to other data than they were meant for.
func openLastPart(s settings) (*os.File, error) {
	parts, writers, err := incrementParts(s)
	if errors.Is(err, fs.ErrNotExist) {
		parts, writers, err = []string{s.aof.singleFile()}, s.writers, nil
	}
	if err != nil {
		return nil, err
	}
	last := parts[len(parts)-1]
	f, _, err := open(last, os.O_RDWR, writers)
	return f, err
}

// incrementParts returns the files of commands that the manifest names, at least one, and who can
// have chosen these names.
func incrementParts(s settings) (parts []string, writers []user, err error) {
	manifest, writers, err := open(s.aof.manifest(), os.O_RDONLY, s.writers)
	if err != nil {
		return nil, nil, err
	}
	defer manifest.Close()
	text, err := io.ReadAll(io.LimitReader(manifest, maxManifest))
	if err != nil {
		return nil, nil, err
	}
	names := increments(string(text))
	isNoName := func(name string) bool { return path.Base(name) != name }
	if len(names) == 0 || slices.ContainsFunc(names, isNoName) || len(text) == maxManifest {
		return nil, nil, errors.New("the manifest names no last part")
	}
	for _, name := range names {
		parts = append(parts, path.Join(s.aof.dir, s.aof.subdir, name))
	}
	return parts, writers, nil
}

// increments returns the files of commands in a manifest. Each line has pairs of a key and a value,
// such as: file appendonly.aof.1.incr.aof seq 1 type i
func increments(manifest string) (names []string) {
	for line := range strings.Lines(manifest) {
		fields := map[string]string{}
		for pair := range slices.Chunk(split(strings.TrimSpace(line)), 2) {
			fields[pair[0]] = pair[len(pair)-1]
		}
		if fields["type"] == "i" {
			names = append(names, fields["file"])
		}
	}
	return names
}

// mayRepair reports whether the data are adopted, and their settings allow a start after damage.
func mayRepair(s settings) bool {
	isAllowed := s.aof.enabled && s.aof.loadsTruncated && s.startsAsReplica
	return isAllowed && path.IsAbs(s.aof.dir)
}

// excludeWriters makes sure that no process writes a file until it is closed. A server that loads
// has the file open, and writes nothing. Any other process may be in the middle of a write. The
// kernel grants a lease only if there is none, and lets none open the file meanwhile.
func excludeWriters(f *os.File, state downState) error {
	if state != isStarting {
		if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
			return fmt.Errorf("another process may use it: %w", err)
		}
	}
	return nil
}

// cutZeros removes the zeros at the end of the append-only file of a server that does not run, or
// that is loading. It returns the file and their number. It leaves a file alone that it cannot find
// or open: the log of the server then has the reason why it does not start.
func cutZeros(s settings, state downState) (file string, zeros int64, err error) {
	if !mayRepair(s) {
		return "", 0, nil
	}
	f, err := openLastPart(s)
	if err != nil {
		return "", 0, nil
	}
	defer f.Close()
	if _, zeros := findZeros(f); zeros == 0 {
		return "", 0, nil
	}
	if err := excludeWriters(f, state); err != nil {
		return f.Name(), 0, err
	}
	begin, zeros := findZeros(f)
	if zeros == 0 {
		return "", 0, nil
	}
	return f.Name(), zeros, withoutPath(cmp.Or(f.Truncate(begin), f.Sync()))
}

// findZeros returns where the zeros at the end of a file begin, and their number. That is 0 if they
// may be data, or if the file cannot be read.
func findZeros(f *os.File) (begin, zeros int64) {
	info, err := f.Stat()
	if err != nil {
		return 0, 0
	}
	buffer := make([]byte, 64<<10)
	begin = info.Size()
	for begin > 0 && zeros <= maxZeros {
		block := buffer[:min(begin, int64(len(buffer)))]
		if _, err := f.ReadAt(block, begin-int64(len(block))); err != nil {
			return 0, 0
		}
		data := bytes.TrimRight(block, "\x00")
		begin -= int64(len(block) - len(data))
		zeros = info.Size() - begin
		if len(data) > 0 {
			break
		}
	}
	if zeros > maxZeros || mayBeInChecksum(f, begin) {
		return 0, 0
	}
	return begin, zeros
}

// mayBeInChecksum reports whether an offset can be in the checksum of a snapshot. Before Redis 7,
// the append-only file begins with a snapshot, and a restored one is nothing else.
func mayBeInChecksum(f *os.File, offset int64) bool {
	first := make([]byte, 1)
	before := make([]byte, min(offset, checksumSize))
	_, firstErr := f.ReadAt(first, 0)
	_, beforeErr := f.ReadAt(before, offset-int64(len(before)))
	if firstErr != nil || beforeErr != nil {
		return true
	}
	hasOnlyCommands := first[0] == '*' || first[0] == '#'
	return !hasOnlyCommands && slices.Contains(before, snapshotEnd)
}
