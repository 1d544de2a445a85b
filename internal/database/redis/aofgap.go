package redis

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"regexp"
	"strconv"
	"time"
)

// This file closes the gaps that a full disk leaves in the append-only file. When only a part of a
// write fits, Redis 7 truncates the file, but does not move its own position back. It repeats the
// write behind a gap of zeros, and refuses the file at its next start. No command is missing.

// gap is a run of zeros between two complete commands.
type gap struct {
	begin, size int64
	next        byte // the first byte after it
}

// fileVersion identifies the content of a file.
type fileVersion struct {
	size    int64
	changed time.Time
}

// gapCloser closes gaps. It reads each version of a file once, because that can take minutes.
type gapCloser struct {
	examined map[string]fileVersion
}

// closeGaps closes the gaps in the parts of the append-only file of a server that does not run, or
// that is loading. It returns their number.
func (gc *gapCloser) closeGaps(s settings, state downState) (closed int, err error) {
	if !mayRepair(s) {
		return 0, nil
	}
	parts, writers, _ := incrementParts(s) // without a manifest, Redis appends, and leaves no gaps
	before := gc.examined
	gc.examined = map[string]fileVersion{}
	for _, part := range parts {
		f, _, openErr := open(part, os.O_RDWR, writers)
		if openErr != nil {
			continue // the log of the server says so
		}
		if version := versionOf(f); version == before[part] {
			gc.examined[part] = version
		} else if n, closeErr := closeGapsOf(f, state); closeErr == nil {
			gc.examined[part] = versionOf(f)
			closed += n
		} else {
			err = closeErr
		}
		f.Close()
	}
	return closed, err
}

func versionOf(f *os.File) fileVersion {
	info, err := f.Stat()
	if err != nil {
		return fileVersion{}
	}
	return fileVersion{size: info.Size(), changed: info.ModTime()}
}

// closeGapsOf overwrites the gaps of a file with filler. No command moves, so that needs no room.
func closeGapsOf(f *os.File, state downState) (closed int, err error) {
	gaps := findGaps(f)
	if len(gaps) == 0 {
		return 0, nil
	}
	if err := excludeWriters(f, state); err != nil {
		return 0, err
	}
	for _, g := range gaps {
		_, writeErr := f.WriteAt(g.filler(), g.begin)
		err = cmp.Or(err, writeErr)
	}
	return len(gaps), withoutPath(cmp.Or(err, f.Sync()))
}

// filler returns what Redis ignores in place of the gap: empty annotations. A single byte that is
// left becomes a part of the next line, as a leading zero of its number or as a second #.
func (g gap) filler() []byte {
	filler := bytes.Repeat([]byte("#\n"), int(g.size/2))
	switch {
	case g.size%2 == 0:
		return filler
	case g.next == '*':
		return append(filler, "*0"...)
	}
	return append(filler, '#')
}

// findGaps returns the gaps before the end of a file of commands, or before its first other damage.
// Zeros are no gap unless a complete command or annotation follows them.
func findGaps(f io.ReaderAt) (gaps []gap) {
	r := commandReader{Reader: bufio.NewReaderSize(io.NewSectionReader(f, 0, 1<<62), 64<<10)}
	for {
		found := gap{begin: r.offset}
		found.size, found.next = r.skipZeros()
		if found.size > maxZeros || r.skipCommand() != nil {
			return gaps
		}
		if found.size > 0 {
			gaps = append(gaps, found)
		}
	}
}

// annotation matches the lines of Redis with the time, and those of [gap.filler].
var annotation = regexp.MustCompile(`^(##?TS:\d+\r|#)\n$`)

var errNoCommand = errors.New("no command")

// commandReader passes over the commands of an append-only file.
type commandReader struct {
	*bufio.Reader
	offset int64
}

// skipZeros returns the number of zeros at the offset, and the byte after them.
func (r *commandReader) skipZeros() (zeros int64, next byte) {
	for {
		b, err := r.ReadByte()
		if err != nil {
			return zeros, 0
		}
		if b != 0 {
			_ = r.UnreadByte() // it cannot fail after ReadByte
			return zeros, b
		}
		zeros++
		r.offset++
	}
}

// skipCommand passes over a command or an annotation.
func (r *commandReader) skipCommand() error {
	line, err := r.line()
	if err != nil || line[0] == '#' && annotation.Match(line) {
		return err
	}
	arguments, err := countAfter('*', line)
	for ; err == nil && arguments > 0; arguments-- {
		err = r.skipArgument()
	}
	return err
}

func (r *commandReader) skipArgument() error {
	line, err := r.line()
	if err != nil {
		return err
	}
	size, err := countAfter('$', line)
	if err != nil {
		return err
	}
	skipped, err := r.Discard(size)
	r.offset += int64(skipped)
	end, endErr := r.line()
	if err != nil || endErr != nil || string(end) != "\r\n" {
		return errNoCommand
	}
	return nil
}

// line returns the next line with its line break. It is valid until the next read.
func (r *commandReader) line() ([]byte, error) {
	line, err := r.ReadSlice('\n')
	r.offset += int64(len(line))
	return line, err
}

// countAfter returns the number of a line such as "*3\r\n".
func countAfter(kind byte, line []byte) (int, error) {
	digits, hasKind := bytes.CutPrefix(bytes.TrimSuffix(line, []byte("\r\n")), []byte{kind})
	n, err := strconv.ParseUint(string(digits), 10, 31)
	if !hasKind || err != nil {
		return 0, errNoCommand
	}
	return int(n), nil
}
