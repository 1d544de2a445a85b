package postgres

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
)

var damagedPages = problem.DefineFault[damagedData](problem.FaultRow{
	Code: "postgres-damaged-pages", Title: "PostgreSQL has read pages with a wrong checksum",
	Reason: "its data are damaged: PostgreSQL has read pages with a wrong checksum",
	Remedy: "Examine the disk. If this host is the primary, move the database. Then {advice}",
})

type damagedData struct{ Advice string }

// damageWatch reports the damage that the server has met, see [database.Status.Differs]. Only data
// checksums prove it: clients can write any text into the log.
type damageWatch struct {
	opts *Options
	// since is the start of the daemon, or the latest copy. Earlier damage may have been repaired.
	since   atomic.Int64 // in milliseconds since 1970
	isFound atomic.Bool
}

func newDamageWatch(opts *Options) *damageWatch {
	d := &damageWatch{opts: opts}
	d.reset()
	return d
}

// reset forgets all damage so far.
func (d *damageWatch) reset() {
	d.since.Store(time.Now().UnixMilli())
	d.isFound.Store(false)
}

// look asks the server, and returns the finding. Statistics can be slow, so no poll does that.
func (d *damageWatch) look(ctx context.Context, c *session) problem.Faults {
	const query = "SELECT coalesce(extract(epoch FROM max(checksum_last_failure)) * 1000, 0)::bigint::text FROM pg_stat_database"
	if row, err := c.values(ctx, 1, query); err == nil {
		if last, err := strconv.ParseInt(row[0], 10, 64); err == nil && last > d.since.Load() {
			d.isFound.Store(true)
		}
	}
	return d.finding()
}

func (d *damageWatch) finding() problem.Faults {
	if !d.isFound.Load() {
		return nil
	}
	return damagedPages.With(damagedData{Advice: d.opts.RebuildAdvice()})
}
