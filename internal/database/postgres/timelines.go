package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"murakumo/internal/database"
)

// timelineFiles reads, creates and removes the timeline history files in pg_wal.
type timelineFiles struct {
	data *dataDir
}

// identifyPrimary returns the timeline and the offset of a primary as IDENTIFY_SYSTEM does, in the
// same columns. It fails on a replica.
const identifyPrimary = `SELECT NULL, ('x' || left(pg_walfile_name(flushed), 8))::bit(32)::bigint, flushed
 FROM pg_current_wal_flush_lsn() AS flushed`

// history returns the position of a running server, and where its earlier timelines ended.
func (tl *timelineFiles) history(ctx context.Context, c *session) (database.History, error) {
	query := "IDENTIFY_SYSTEM"
	if !c.isSender {
		query = identifyPrimary
	}
	row, err := c.row(ctx, query)
	if err != nil || len(row) < 3 {
		return database.History{}, errors.Join(errors.New("the server does not report its position"), err)
	}
	var h database.History
	h.Timeline, err = strconv.ParseUint(row[1], 10, 32)
	if err != nil {
		return h, err
	}
	h.Offset, err = parseLSN(row[2])
	if err != nil {
		return h, err
	}
	h.Forks, err = tl.forks(h.Timeline)
	return h, err
}

func (tl *timelineFiles) path(timeline uint64) string {
	return filepath.Join(tl.data.Path, "pg_wal", fmt.Sprintf("%08X.history", timeline))
}

// forks reads where earlier timelines ended.
func (tl *timelineFiles) forks(timeline uint64) ([]database.Position, error) {
	if timeline == 1 {
		return nil, nil
	}
	text, err := tl.data.Owner.Read(tl.path(timeline))
	if err != nil {
		return nil, fmt.Errorf("read the history of timeline %d: %w", timeline, err)
	}
	var forks []database.Position
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) < 2 || strings.HasPrefix(words[0], "#") {
			continue
		}
		number, err := strconv.ParseUint(words[0], 10, 32)
		if err != nil {
			return nil, fmt.Errorf("the history of timeline %d has the line %q", timeline, line)
		}
		offset, err := parseLSN(words[1])
		if err != nil {
			return nil, fmt.Errorf("the history of timeline %d: %w", timeline, err)
		}
		forks = append(forks, database.Position{Timeline: number, Offset: offset})
	}
	return forks, nil
}

// reserve creates an empty history file, so that PostgreSQL skips the number of a timeline. Without
// it, two histories could get one number, and no server would notice. The file only has to exist
// until the promotion, so nothing waits for the disk: there can be hundreds.
func (tl *timelineFiles) reserve(timeline uint64) error {
	err := tl.data.Owner.Do(func() error {
		f, err := os.OpenFile(tl.path(timeline), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return err
		}
		return f.Close()
	})
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("reserve timeline %d: %w", timeline, err)
	}
	return nil
}

// removeReservations removes the empty history files above the newest real one. A replica does not
// start with them.
func (tl *timelineFiles) removeReservations() error {
	files, _ := tl.filesAbove(0, database.History{})
	for _, f := range files {
		info, err := os.Stat(f)
		if err != nil || info.Size() > 0 {
			return err
		}
		if err := tl.data.Remove(f); err != nil {
			return err
		}
	}
	return nil
}

// filesAbove returns the history files of later timelines, the newest first, and whether one of
// these timelines is missing from history.
func (tl *timelineFiles) filesAbove(timeline uint64, history database.History) (files []string, abandoned bool) {
	all, _ := filepath.Glob(filepath.Join(tl.data.Path, "pg_wal", "????????.history")) // the pattern is valid
	for _, file := range slices.Backward(all) {
		n, _ := strconv.ParseUint(filepath.Base(file)[:8], 16, 32)
		if info, err := os.Stat(file); err == nil && n > timeline {
			files = append(files, file)
			abandoned = abandoned || info.Size() > 0 && !tl.isPartOf(n, history)
		}
	}
	return files, abandoned
}

// isPartOf reports whether the file of a timeline describes a timeline of history. Its number does
// not prove that: a restored backup takes the next number, too, and a replica fetches that file.
func (tl *timelineFiles) isPartOf(timeline uint64, history database.History) bool {
	before := slices.IndexFunc(history.Forks, func(p database.Position) bool { return p.Timeline == timeline })
	if timeline == history.Timeline {
		before = len(history.Forks)
	}
	if before < 0 {
		return false
	}
	forks, err := tl.forks(timeline)
	return err == nil && slices.Equal(forks, history.Forks[:before])
}

// timelineAt returns the timeline of the segment whose last byte is at an offset. A segment in
// which a timeline has ended exists on the next timeline, too, and only that version has no WAL
// that the other hosts lack.
func timelineAt(h database.History, last uint64) uint64 {
	for _, fork := range h.Forks {
		if fork.Offset > last {
			return fork.Timeline
		}
	}
	return h.Timeline
}
