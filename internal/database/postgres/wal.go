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

// lsn formats a WAL offset as PostgreSQL does.
func lsn(offset uint64) string { return fmt.Sprintf("%X/%X", offset>>32, uint32(offset)) }

func parseLSN(text string) (uint64, error) {
	high, low, ok := strings.Cut(text, "/")
	h, err := strconv.ParseUint(high, 16, 32)
	l, err2 := strconv.ParseUint(low, 16, 32)
	if !ok || err != nil || err2 != nil {
		return 0, fmt.Errorf("%q is no place in the log", text)
	}
	return h<<32 | l, nil
}

// wal locates the segment files of one timeline.
type wal struct {
	dir           string
	timeline      uint64
	segment, page uint64 // sizes in bytes
}

// parseSize parses the size of a WAL segment or page.
func parseSize(text string) (uint64, error) {
	size, err := strconv.ParseUint(text, 10, 31)
	if err != nil || size == 0 {
		return 0, fmt.Errorf("%q is no size of a part of the log", text)
	}
	return size, nil
}

// file returns the path of the segment that contains an offset.
func (w wal) file(offset uint64) string {
	n, per := offset/w.segment, 1<<32/w.segment
	return filepath.Join(w.dir, fmt.Sprintf("%08X%08X%08X", w.timeline, n/per, n%per))
}

// hasPage reports whether the WAL has the page that begins at an offset. Segments are recycled, so
// an older page can be there.
func (w wal) hasPage(begin uint64) bool {
	offset, err := pageAt(w.file(begin), begin%w.segment)
	return err == nil && offset == begin
}

// pageAt returns the WAL offset in the header of the page that is at a file offset.
func pageAt(file string, offset uint64) (uint64, error) {
	header, err := readAt(file, offset, pageHeaderSize)
	if err != nil {
		return 0, err
	}
	return binary.NativeEndian.Uint64(header[pageOffsetAt:]), nil
}

// readAt returns bytes of a file.
func readAt(file string, offset uint64, length int) ([]byte, error) {
	f, err := datadir.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data := make([]byte, length)
	_, err = f.ReadAt(data, int64(offset))
	return data, err
}

// The header of a page has a magic number, flags and the timeline, then its WAL offset, and how much is
// left of a record that continues there. The first page of a segment has maxHeader bytes.
const pageOffsetAt, remainderAt, pageHeaderSize = 8, 16, 24

// afterHeader returns the first offset from one on that is not in the header of a page.
func (w wal) afterHeader(offset uint64) uint64 {
	switch {
	case offset%w.segment == 0:
		return offset + maxHeader
	case offset%w.page == 0:
		return offset + pageHeaderSize
	}
	return offset
}

// isTorn reports whether the WAL between two offsets is proven to be only the beginning of one record.
// A record begins with its length. If it has several pages, the last one has to agree with that.
func (w wal) isTorn(from, to uint64) (bool, error) {
	at := w.afterHeader(from)
	length, err := readAt(w.file(at), at%w.segment, 4)
	if err != nil {
		return false, err
	}
	left := uint64(binary.NativeEndian.Uint32(length))
	lastPage := (to - 1) / w.page * w.page
	for at < lastPage {
		room := w.page - at%w.page
		if left <= room {
			return false, nil
		}
		left -= room
		at = w.afterHeader(at + room)
	}
	if at+left <= to || from >= lastPage {
		return at+left > to, nil
	}
	header, err := readAt(w.file(lastPage), lastPage%w.segment, pageHeaderSize)
	if err != nil {
		return false, err
	}
	isThatPage := binary.NativeEndian.Uint64(header[pageOffsetAt:]) == lastPage
	return isThatPage && uint64(binary.NativeEndian.Uint32(header[remainderAt:])) == left, nil
}

// continues reports whether an incomplete record after end reaches into the next segment.
func (w wal) continues(end uint64) bool {
	next := (end/w.segment + 1) * w.segment
	return w.hasPage(next) || next-end > w.page && w.hasPage(next-w.page)
}

// cut zeroes the segment after end, and removes the later segments.
func (w wal) cut(end uint64) error {
	f, err := os.OpenFile(w.file(end), os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	kept := end % w.segment
	_, err = io.CopyN(io.NewOffsetWriter(f, int64(kept)), zeros{}, int64(w.segment-kept))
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

// WAL is flushed page by page, so its flushed end can be in the middle of a record, which a crash
// removes.

// walPage is the minimum size of a WAL page, and maxHeader is the maximum size of a page header.
const walPage, maxHeader = 1024, 40

// flushedRecordEnd returns the end of a record that is completely on disk, or 0 if none is known.
// end is the end of the newest record, and the disk has the WAL up to flushed. A busy primary is
// always ahead of its disk: then the end that the last poll saw counts.
func (c *session) flushedRecordEnd(end, flushed uint64) uint64 {
	if end%walPage <= maxHeader { // PostgreSQL names the offset after the header
		end -= end % walPage
	}
	before := c.end
	c.end = end
	if end <= flushed {
		return end
	} else if before <= flushed {
		return before
	}
	return 0
}
