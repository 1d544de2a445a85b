package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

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

// errChanged is returned if the server is not as it was when it was halted. After a start, it answers long before it has applied
// everything, and what follows would be taken for the part of a record.
var errChanged = errors.New("PostgreSQL has started again, or has other data, since this host reported its position")

// cutRemainder removes the beginning of a large record from the log of a halted server, which has reported its position. The primary that
// wrote it died before the rest arrived. PostgreSQL would ask the next primary for the rest, which that one does not have, for ever.
func (s *Server) cutRemainder(ctx context.Context, own database.PositionReport) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	now, w, err := s.logOf(ctx, c)
	if err != nil {
		return err
	}
	if now.RunID != own.RunID || now.Position != own.Position {
		return errChanged
	}
	continues := false
	if err := s.files.Owner.Do(func() error { continues = w.continues(own.Offset); return nil }); err != nil || !continues {
		return err
	}
	if err := s.expectStart(ctx, c); err != nil {
		return err
	}
	s.Log.Info("database: removing an incomplete record from the end of the log", "place", lsn(own.Offset))
	if err := s.signal(ctx, syscall.SIGINT); err != nil {
		return err
	}
	if err := s.files.Owner.Do(func() error { return w.cut(own.Offset) }); err != nil {
		return fmt.Errorf("remove an incomplete record from the log: %w", err)
	}
	next, err := s.startedStandby(ctx, "")
	if err == nil {
		next.close()
	}
	return err
}

// logOf returns how a halted server looks, with the end of what it has applied, and its log.
func (s *Server) logOf(ctx context.Context, c *session) (now database.Status, w wal, err error) {
	if _, err := s.look(ctx, c, &now); err != nil {
		return now, w, err
	}
	row, err := c.values(ctx, 3, `SELECT pg_last_wal_replay_lsn()::text, (SELECT setting FROM pg_settings WHERE name = 'wal_segment_size'), current_setting('wal_block_size')`)
	if err != nil {
		return now, w, err
	}
	now.Offset, err = parseLSN(row[0])
	segment, err2 := parseSize(row[1])
	page, err3 := parseSize(row[2])
	return now, wal{filepath.Join(s.DataDir, "pg_wal"), now.Timeline, segment, page}, errors.Join(err, err2, err3)
}
