package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"murakumo/internal/database"
)

// repairPatience is how long a repair waits for this server to stop, and for a checkpoint of the primary. Then it begins again.
const repairPatience = 10 * time.Second

// repairing is what During is told for a repair, and rewinding for the part of it that copies from the primary.
const (
	repairing = "repairing"
	rewinding = "rewinding"
)

// hopeless returns [database.ErrHopeless] with a reason. If a copy would fail, or fill the disk, it returns what a person has to do first instead.
func (s *Server) hopeless(reason error) error {
	if obstacle := s.CanCopy(); obstacle != nil {
		return fmt.Errorf("%v, because %w; %w", database.ErrNeedsCopy, reason, obstacle)
	}
	return fmt.Errorf("%w, because %w", database.ErrNeedsCopy, reason)
}

// logPatience is how long a repair waits for the log of the primary. The primary may have deleted it already.
const logPatience = time.Minute

// beyondRepair finds the last lines of pg_rewind after which each other attempt would fail, too: it lacks the log since the last checkpoint before the primary
// was promoted, because the last copy is newer or PostgreSQL has deleted it, or it cannot know all changed pages. It has one exit status for all errors.
// What it passes on from a server comes after other words.
var beyondRepair = regexp.MustCompile(`^pg_rewind: exit status 1: pg_rewind: (error|fatal): (could not find (previous WAL record|common ancestor)|target server needs to use either data checksums)`)

// Repair removes the transactions that a primary lacks, and keeps their WAL. Until it can do both, the data stay as they are. If pg_rewind cannot work, or was
// interrupted, it returns [database.ErrHopeless].
func (s *Server) Repair(ctx context.Context, from database.Source) (r database.PositionReport, discarded string, err error) {
	count := 0
	own, err := s.stopped(ctx, from)
	if err == nil {
		count, discarded = s.lacking(ctx, own, from.History)
		err = s.awaitCheckpoint(ctx, from)
	}
	diverged := !isOnWay(own.Position, from.History) // otherwise an earlier attempt has removed them
	if err == nil && diverged {
		var read string
		if read, err = s.keepDetour(own, from.History); discarded != "" && read != "" {
			discarded += " (their WAL is kept: " + read + ")"
		}
	}
	if err == nil {
		err = s.files.During(repairing, func() (err error) {
			if diverged {
				if err := s.writeTimeline(ctx, own.Timeline); err != nil {
					return err
				}
			}
			r, err = s.rewind(ctx, from)
			return err
		})
	}
	if err != nil && !errors.Is(err, database.ErrNeedsCopy) {
		return r, "", fmt.Errorf("remove the transactions that %v lacks: %w", from.Host, err)
	}
	s.discarded.Add(uint64(count))
	return r, discarded, err
}

// stopped stops the server so that pg_rewind can use its data, and returns how far these go.
func (s *Server) stopped(ctx context.Context, from database.Source) (own database.History, err error) {
	begin, starting := s.standby, ctx // a crashed server has to start first: pg_rewind cannot do that beside standby.signal
	if s.files.Is(repairing) {
		limited, cancel := context.WithTimeout(ctx, logPatience)
		defer cancel()
		starting = limited
		control, err := s.stoppedControl(ctx)
		if err != nil {
			return own, err
		}
		// The last pg_rewind may have ended, and the data are not consistent yet. If it has not, the server must not hear of the timeline of
		// the primary: it would never start again.
		switch hasEnded := isOnWay(control.needed, from.History); {
		case hasEnded && (!s.files.Is(rewinding) || control.needed.Timeline == from.Timeline):
			begin = func(ctx context.Context) (*session, error) { return s.followLog(ctx, from) }
		case !s.files.Is(rewinding):
		case s.hasRewound(): // another attempt would not see what it has to copy: that is in the log of this host, which pg_rewind replaces, too
			return own, s.hopeless(errors.New("pg_rewind was interrupted"))
		default: // it has failed before it wrote anything
			if err := s.files.End(rewinding); err != nil {
				return own, err
			}
		}
	}
	c, err := begin(starting)
	if err != nil {
		if s.files.Is(repairing) && ctx.Err() == nil { // nothing else can make these data consistent
			err = s.hopeless(fmt.Errorf("the server does not start after a repair: %w", err))
		}
		return own, err
	}
	own, err = s.history(ctx, c)
	c.close()
	if err != nil {
		return own, err
	}
	stopping, cancel := context.WithTimeout(ctx, repairPatience)
	defer cancel()
	return own, s.signal(stopping, syscall.SIGINT)
}

// hasRewound reports whether pg_rewind has written to the data since it began. The server did not run meanwhile.
func (s *Server) hasRewound() bool {
	began, err := s.files.Began(rewinding)
	if err != nil {
		return true
	}
	disks, _ := filepath.Glob(filepath.Join(s.DataDir, "pg_tblspc", "*")) // the pattern is valid
	for _, folder := range append(disks, filepath.Join(s.DataDir, "pg_wal"), s.DataDir) {
		if err := filepath.WalkDir(folder+"/", func(_ string, x fs.DirEntry, err error) error { // it may be a link
			if err != nil || x.IsDir() {
				return err
			}
			if info, err := x.Info(); err != nil || !info.ModTime().Before(began) {
				return fs.ErrExist
			}
			return nil
		}); err != nil {
			return true
		}
	}
	return false
}

// isOnWay reports whether data that go so far are those of a primary. It may have gone on since it described itself.
func isOnWay(p database.Position, primary database.History) bool {
	return p.Timeline == primary.Timeline || p.ContinuedBy(primary)
}

// writeTimeline makes sure that the control file of the stopped server has its timeline. Without that, pg_rewind before PostgreSQL 16
// looks for the end of the log on the one before. It is missing if the server was promoted and died before its first checkpoint, and
// only a start that is not one as a replica writes it. No client can connect to that one. But it adds to the log, where another host can
// have something else on the same timeline. So the data may not count any more.
func (s *Server) writeTimeline(ctx context.Context, timeline uint64) error {
	c, err := s.stoppedControl(ctx)
	if err != nil || c.position.Timeline >= timeline {
		return err
	}
	return s.startAlone(ctx)
}

// rewind makes the data of the stopped server those of a primary, and halts it.
func (s *Server) rewind(ctx context.Context, from database.Source) (database.PositionReport, error) {
	began := time.Now()
	cmd, err := s.client(ctx, from, "pg_rewind", "-D", s.DataDir, "--source-server="+s.conninfo(from, "repair")+" dbname=postgres")
	if err != nil {
		return database.PositionReport{}, err
	}
	if err := s.files.During(rewinding, func() error {
		err := s.measured(cmd)
		if err != nil && beyondRepair.MatchString(err.Error()) {
			err = s.hopeless(fmt.Errorf("pg_rewind cannot repair them: %w", err))
		}
		return err
	}); err != nil {
		return database.PositionReport{}, err
	}
	s.awaitAll(ctx, from)
	fetching, cancel := context.WithTimeout(ctx, time.Since(began)+logPatience) // it takes less time to apply the log than to write it
	defer cancel()
	c, err := s.followLog(fetching, from)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	r, err := s.halt(ctx, c)
	if err == nil && !isOnWay(r.Position, from.History) {
		err = errors.New("pg_rewind has ended, and this host still has transactions that the primary lacks")
	}
	return r, err
}

// followLog starts the server after pg_rewind, and returns when it accepts connections. While the files were copied, the primary
// went on, and the data are consistent only together with that part of its log. So the server follows the primary, under a
// name that confirms no commits.
func (s *Server) followLog(ctx context.Context, from database.Source) (*session, error) {
	if _, err := s.agree(ctx, from); err != nil { // the primary may not have the file
		return nil, err
	}
	return s.startedStandby(ctx, s.conninfo(from, "repair")+" passfile="+s.passwordFile())
}

// awaitCheckpoint waits until the control file of the primary has its timeline. Before that, pg_rewind sees nothing to do.
func (s *Server) awaitCheckpoint(ctx context.Context, from database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, repairPatience)
	defer cancel()
	c, err := s.dial(ctx, from)
	if err != nil {
		return err
	}
	defer c.close()
	return c.until(ctx, "the primary has written a checkpoint", fmt.Sprintf("SELECT (timeline_id = %d)::text FROM pg_control_checkpoint()", from.Timeline))
}

// Discarded returns how many transactions Repair has removed since the daemon started.
func (s *Server) Discarded() uint64 { return s.discarded.Load() }
