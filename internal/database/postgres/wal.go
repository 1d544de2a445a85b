package postgres

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"murakumo/internal/database/datadir"
)

// lsn returns a place in the form of PostgreSQL.
func lsn(place uint64) string { return fmt.Sprintf("%X/%X", place>>32, uint32(place)) }

func parseLSN(text string) (uint64, error) {
	high, low, ok := strings.Cut(text, "/")
	h, err := strconv.ParseUint(high, 16, 32)
	l, err2 := strconv.ParseUint(low, 16, 32)
	if !ok || err != nil || err2 != nil {
		return 0, fmt.Errorf("%q is no place in the log", text)
	}
	return h<<32 | l, nil
}

// wal is the log of a server as files.
type wal struct {
	folder        string
	timeline      uint64
	segment, page uint64 // sizes
}

// parseSize reads the size of a file or a page of the log.
func parseSize(text string) (uint64, error) {
	size, err := strconv.ParseUint(text, 10, 31)
	if err != nil || size == 0 {
		return 0, fmt.Errorf("%q is no size of a part of the log", text)
	}
	return size, nil
}

// file returns the file with a place.
func (w wal) file(place uint64) string {
	n, per := place/w.segment, 1<<32/w.segment
	return filepath.Join(w.folder, fmt.Sprintf("%08X%08X%08X", w.timeline, n/per, n%per))
}

// hasPage reports whether the log has the page that begins at a place. Files are used again, so an older page can be there.
func (w wal) hasPage(begin uint64) bool {
	place, err := pageAt(w.file(begin), begin%w.segment)
	return err == nil && place == begin
}

// pageAt returns the place in the log of the page at an offset of a file.
func pageAt(file string, offset uint64) (uint64, error) {
	f, err := datadir.Open(file)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	header := make([]byte, 16) // magic number and flags, timeline, place
	_, err = f.ReadAt(header, int64(offset))
	return binary.NativeEndian.Uint64(header[8:]), err
}

// continues reports whether the log has more than its end in the next file: a record that is not complete.
func (w wal) continues(end uint64) bool {
	next := (end/w.segment + 1) * w.segment
	return w.hasPage(next) || next-end > w.page && w.hasPage(next-w.page)
}

// cut removes what comes after the end.
func (w wal) cut(end uint64) error {
	f, err := os.OpenFile(w.file(end), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.NewOffsetWriter(f, int64(end%w.segment)), zeros{}, int64(w.segment-end%w.segment))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	for next := end + w.segment; ; next += w.segment {
		if err := os.Remove(w.file(next)); errors.Is(err, os.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// The disk gets the log page by page, so its end can be in the middle of a record, which a crash removes.

// walPage is the size of a page of the log at least, and maxHeader that of its header at most.
const walPage, maxHeader = 1024, 40

// whole returns the end of a record that the disk has, 0 if none is known. end is that of the newest record, and the disk has the
// log up to flushed. A busy primary is always ahead of its disk: then the end that the last look saw counts.
func (c *session) whole(end, flushed uint64) uint64 {
	if end%walPage <= maxHeader { // PostgreSQL names the place after the header
		end -= end % walPage
	}
	before := c.end
	if c.end = end; end <= flushed {
		return end
	} else if before <= flushed {
		return before
	}
	return 0
}
