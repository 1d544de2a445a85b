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
	"syscall"

	"murakumo/internal/database"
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

// history returns how far the data of a running server go, and the way there.
func (s *Server) history(ctx context.Context, c *session) (database.History, error) {
	row, err := c.row(ctx, "IDENTIFY_SYSTEM")
	if err != nil || len(row) < 3 {
		return database.History{}, errors.Join(errors.New("the server does not report its position"), err)
	}
	var h database.History
	if h.Timeline, err = strconv.ParseUint(row[1], 10, 32); err != nil {
		return h, err
	}
	if h.Offset, err = parseLSN(row[2]); err != nil {
		return h, err
	}
	h.Forks, err = s.forks(h.Timeline)
	return h, err
}

func (s *Server) historyFile(timeline uint64) string {
	return filepath.Join(s.DataDir, "pg_wal", fmt.Sprintf("%08X.history", timeline))
}

// forks reads where earlier timelines ended.
func (s *Server) forks(timeline uint64) ([]database.Position, error) {
	if timeline == 1 {
		return nil, nil
	}
	text, err := s.files.Owner.Read(s.historyFile(timeline))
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
		place, err := parseLSN(words[1])
		if err != nil {
			return nil, fmt.Errorf("the history of timeline %d: %w", timeline, err)
		}
		forks = append(forks, database.Position{Timeline: number, Offset: place})
	}
	return forks, nil
}

// createHistory makes PostgreSQL pass over the number of a timeline. Without it, two histories could get one number, and no
// server would notice. The file only has to be there until the promotion, so nothing waits for the disk: there can be hundreds.
func (s *Server) createHistory(timeline uint64) error {
	err := s.files.Owner.Do(func() error {
		f, err := os.OpenFile(s.historyFile(timeline), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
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

// deleteEmptyHistories removes the files of createHistory above the newest real one. A replica does not start with them.
func (s *Server) deleteEmptyHistories() error {
	files, _ := s.historiesAbove(0, database.History{})
	for _, f := range files {
		info, err := os.Stat(f)
		if err != nil || info.Size() > 0 {
			return err
		}
		if err := s.files.Remove(f); err != nil {
			return err
		}
	}
	return nil
}

// historiesAbove returns the history files of later timelines, the newest first, and whether one of them is not on a way.
func (s *Server) historiesAbove(timeline uint64, way database.History) (files []string, abandoned bool) {
	all, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_wal", "????????.history")) // the pattern is valid
	for _, file := range slices.Backward(all) {
		n, _ := strconv.ParseUint(filepath.Base(file)[:8], 16, 32)
		if info, err := os.Stat(file); err == nil && n > timeline {
			files = append(files, file)
			isOnWay := n == way.Timeline || slices.ContainsFunc(way.Forks, func(p database.Position) bool { return p.Timeline == n })
			abandoned = abandoned || info.Size() > 0 && !isOnWay
		}
	}
	return files, abandoned
}

// connectFor connects to a halted server that is about to go a way: that of another server, or none before a promotion.
//
// A replica gets the history file of its primary's timeline at once, long before it has the log up to there. If that primary is lost, the replica
// goes on asking for its timeline, and names it in its own history. Only a start without the file ends that.
func (s *Server) connectFor(ctx context.Context, way database.History) (*session, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	h, err := s.history(ctx, c)
	if _, abandoned := s.historiesAbove(h.Timeline, way); err == nil && !abandoned {
		return c, nil
	}
	defer c.close()
	if err == nil {
		err = s.forgetTimelines(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	return s.connect(ctx)
}

// forgetTimelines starts a halted server again without the history files of timelines that its log does not reach.
func (s *Server) forgetTimelines(ctx context.Context, c *session) error {
	before, err := s.halt(ctx, c) // after a start, it may not have applied everything yet
	if err == nil {
		err = s.expectStart(ctx, c)
	}
	if err == nil {
		err = s.signal(ctx, syscall.SIGINT)
	}
	if err != nil {
		return err
	}
	files, _ := s.historiesAbove(before.Timeline, database.History{})
	s.Log.Info("database: removing the history of timelines that this host has not reached", "alias", s.Alias, "files", files)
	for _, file := range files {
		if err := s.files.Remove(file); err != nil {
			return err
		}
	}
	after, err := s.Halt(ctx)
	if err == nil && after.Position != before.Position {
		err = errChanged
	}
	return err
}

// expectOneHistory returns [database.ErrHopeless] if a halted server has ended since it was told to follow, and would do so each time. That happens after
// a crash while it received the file again in which a timeline began: it prefers that file, whose log ends before the timeline begins.
func (s *Server) expectOneHistory(own database.PositionReport, from database.Source) error {
	if run := s.followed.Load(); run == nil || *run == own.RunID {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_wal", strings.Repeat("[0-9A-F]", 24))) // the pattern is valid
	for _, file := range files {
		info, err := os.Stat(file)
		timeline, _ := strconv.ParseUint(filepath.Base(file)[:8], 16, 32)
		if err != nil || info.Size() == 0 || info.Size() > 1<<30 || !datadir.Exists(s.historyFile(timeline)) {
			continue
		}
		w := wal{folder: filepath.Dir(file), timeline: timeline, segment: uint64(info.Size())}
		if w.file(own.Offset) == file && timeline > timelineAt(from.History, own.Offset) && timeline <= from.Timeline {
			return s.hopeless(fmt.Errorf("a crash has damaged their log: %s ends at %s, before its timeline begins", file, lsn(own.Offset)))
		}
	}
	return nil
}

// forgetSource forgets that the server has followed another one.
func (s *Server) forgetSource() {
	s.joined.Store(nil)
	s.followed.Store(nil)
}
