package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"syscall"
	"time"

	"murakumo/internal/database"
)

// repairer removes the transactions that the primary lacks, with pg_rewind.
type repairer struct {
	opts       *Options
	install    *installation
	data       *dataDir
	control    *controlFile
	process    *serverProcess
	remote     *remoteConnector
	timelines  *timelineFiles
	slotCopier *slotCopier
	launcher   *launcher
	preflight  *copyPreflight
	halter     *halter

	discarded atomic.Uint64 // transactions that repairs have removed since the daemon started
}

// repairTimeout is how long a repair waits for this server to stop, and for a checkpoint of the primary. Then it begins again.
const repairTimeout = 10 * time.Second

// repairing is what During is told for a repair, and rewinding for the part of it that copies from the primary.
const (
	repairing = "repairing"
	rewinding = "rewinding"
)

// walTimeout is how long a repair waits for the log of the primary. The primary may have deleted it already.
const walTimeout = time.Minute

// permanentRewindError finds the last lines of pg_rewind after which each other attempt would fail, too: it lacks the log since the last checkpoint before the primary
// was promoted, because the last copy is newer or PostgreSQL has deleted it, or it cannot know all changed pages. It has one exit status for all errors.
// What it passes on from a server comes after other words.
var permanentRewindError = regexp.MustCompile(`^pg_rewind: exit status 1: pg_rewind: (error|fatal): (could not find (previous WAL record|common ancestor)|target server needs to use either data checksums)`)

// repair removes the transactions that a primary lacks, and keeps their WAL. Until it can do both, the data stay as they are. If pg_rewind cannot work, or was
// interrupted, it returns [database.ErrHopeless].
func (rp *repairer) repair(ctx context.Context, from database.Source) (r database.PositionReport, discarded string, err error) {
	count := 0
	own, err := rp.stopForRewind(ctx, from)
	if err == nil {
		count, discarded = rp.describeDiverged(ctx, own, from.History)
		err = rp.awaitCheckpoint(ctx, from)
	}
	diverged := !isInHistory(own.Position, from.History) // otherwise an earlier attempt has removed them
	if err == nil && diverged {
		var read string
		if read, err = rp.saveDivergedWAL(own, from.History); discarded != "" && read != "" {
			discarded += " (their WAL is kept: " + read + ")"
		}
	}
	if err == nil {
		err = rp.data.During(repairing, func() (err error) {
			if diverged {
				if err := rp.writeTimeline(ctx, own.Timeline); err != nil {
					return err
				}
			}
			r, err = rp.rewind(ctx, from)
			return err
		})
	}
	if err != nil && !errors.Is(err, database.ErrNeedsCopy) {
		return r, "", fmt.Errorf("remove the transactions that %v lacks: %w", from.Host, err)
	}
	rp.discarded.Add(uint64(count))
	return r, discarded, err
}

// stopForRewind stops the server so that pg_rewind can use its data, and returns how far these go.
func (rp *repairer) stopForRewind(ctx context.Context, from database.Source) (own database.History, err error) {
	begin, starting := rp.halter.ensureReplica, ctx // a crashed server has to start first: pg_rewind cannot do that beside standby.signal
	if rp.data.Is(repairing) {
		limited, cancel := context.WithTimeout(ctx, walTimeout)
		defer cancel()
		starting = limited
		control, err := rp.control.read(ctx)
		if err != nil {
			return own, err
		}
		// The last pg_rewind may have ended, and the data are not consistent yet. If it has not, the server must not hear of the timeline of
		// the primary: it would never start again.
		switch hasEnded := isInHistory(control.needed, from.History); {
		case hasEnded && (!rp.data.Is(rewinding) || control.needed.Timeline == from.Timeline):
			begin = func(ctx context.Context) (*session, error) { return rp.startAfterRewind(ctx, from) }
		case !rp.data.Is(rewinding):
		case rp.hasRewound(): // another attempt would not see what it has to copy: that is in the log of this host, which pg_rewind replaces, too
			return own, rp.preflight.needsCopy(errors.New("pg_rewind was interrupted"))
		default: // it has failed before it wrote anything
			if err := rp.data.End(rewinding); err != nil {
				return own, err
			}
		}
	}
	c, err := begin(starting)
	if err != nil {
		if rp.data.Is(repairing) && ctx.Err() == nil { // nothing else can make these data consistent
			err = rp.preflight.needsCopy(fmt.Errorf("the server does not start after a repair: %w", err))
		}
		return own, err
	}
	own, err = rp.timelines.history(ctx, c)
	c.close()
	if err != nil {
		return own, err
	}
	stopping, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	return own, rp.process.stop(stopping, syscall.SIGINT)
}

// hasRewound reports whether pg_rewind has written to the data since it began. The server did not run meanwhile.
func (rp *repairer) hasRewound() bool {
	began, err := rp.data.Began(rewinding)
	if err != nil {
		return true
	}
	disks, _ := filepath.Glob(filepath.Join(rp.data.Path, "pg_tblspc", "*")) // the pattern is valid
	for _, folder := range append(disks, filepath.Join(rp.data.Path, "pg_wal"), rp.data.Path) {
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

// isInHistory reports whether data that go so far are those of a primary. It may have gone on since it described itself.
func isInHistory(p database.Position, primary database.History) bool {
	return p.Timeline == primary.Timeline || p.ContinuedBy(primary)
}

// writeTimeline makes sure that the control file of the stopped server has its timeline. Without that, pg_rewind before PostgreSQL 16
// looks for the end of the log on the one before. It is missing if the server was promoted and died before its first checkpoint, and
// only a start that is not one as a replica writes it. No client can connect to that one. But it adds to the log, where another host can
// have something else on the same timeline. So the data may not count any more.
func (rp *repairer) writeTimeline(ctx context.Context, timeline uint64) error {
	c, err := rp.control.read(ctx)
	if err != nil || c.position.Timeline >= timeline {
		return err
	}
	return rp.process.runSingleUser(ctx)
}

// rewind makes the data of the stopped server those of a primary, and halts it.
func (rp *repairer) rewind(ctx context.Context, from database.Source) (database.PositionReport, error) {
	began := time.Now()
	cmd, err := rp.remote.clientCommand(ctx, from, "pg_rewind", "-D", rp.data.Path, "--source-server="+rp.remote.conninfo(from, "repair")+" dbname=postgres")
	if err != nil {
		return database.PositionReport{}, err
	}
	if err := rp.data.During(rewinding, func() error {
		err := runWithProgress(cmd, rp.opts.ReportProgress)
		if err != nil && permanentRewindError.MatchString(err.Error()) {
			err = rp.preflight.needsCopy(fmt.Errorf("pg_rewind cannot repair them: %w", err))
		}
		return err
	}); err != nil {
		return database.PositionReport{}, err
	}
	rp.slotCopier.queueAll(ctx, from)
	fetching, cancel := context.WithTimeout(ctx, time.Since(began)+walTimeout) // it takes less time to apply the log than to write it
	defer cancel()
	c, err := rp.startAfterRewind(fetching, from)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	r, err := rp.halter.stopReceiving(ctx, c)
	if err == nil && !isInHistory(r.Position, from.History) {
		err = errors.New("pg_rewind has ended, and this host still has transactions that the primary lacks")
	}
	return r, err
}

// startAfterRewind starts the server after pg_rewind, and returns when it accepts connections. While the files were copied, the primary
// went on, and the data are consistent only together with that part of its log. So the server follows the primary, under a
// name that confirms no commits.
func (rp *repairer) startAfterRewind(ctx context.Context, from database.Source) (*session, error) {
	if _, err := rp.remote.negotiatePassword(ctx, from); err != nil { // the primary may not have the file
		return nil, err
	}
	return rp.launcher.startAndConnect(ctx, rp.remote.conninfo(from, "repair")+" passfile="+rp.data.passwordFile())
}

// awaitCheckpoint waits until the control file of the primary has its timeline. Before that, pg_rewind sees nothing to do.
func (rp *repairer) awaitCheckpoint(ctx context.Context, from database.Source) error {
	ctx, cancel := context.WithTimeout(ctx, repairTimeout)
	defer cancel()
	c, err := rp.remote.dial(ctx, from)
	if err != nil {
		return err
	}
	defer c.close()
	return c.until(ctx, "the primary has written a checkpoint", fmt.Sprintf("SELECT (timeline_id = %d)::text FROM pg_control_checkpoint()", from.Timeline))
}
