package postgres

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// applyQuery looks at the process that replays. While that waits for its next attempt, there is no receiver, and it reads its
// settings before it starts one. The place comes last: it has to be as new as the rest.
const applyQuery = `SELECT a.pid::text, coalesce(a.wait_event = 'RecoveryRetrieveRetryInterval', false)::text,
 coalesce(pg_last_wal_receive_lsn() <= pg_last_wal_replay_lsn(), false)::text,
 coalesce(a.wait_event_type IN ('Lock', 'BufferPin') OR a.wait_event LIKE 'RecoveryConflict%', false)::text, pg_last_wal_replay_lsn()::text
 FROM pg_stat_activity a WHERE a.backend_type = 'startup'`

// terminateClients ends what clients do. The process that replays would wait for them for max_standby_streaming_delay as it was when that
// wait began.
const terminateClients = `SELECT count(pg_terminate_backend(pid))::text FROM pg_stat_activity WHERE backend_type = 'client backend' AND xact_start IS NOT NULL`

// applied waits until a server without a receiver has applied its log, and returns how far that goes.
//
// The log of a primary that died often ends within a record, which is never applied. And after a restart, nothing is known
// about what was received before. In both cases, everything is applied when the server has looked for more since the first
// look here, and waits again. Each wait puts its process to sleep once, so two more sleeps before a look show that this is another wait. The same goes
// for unread files of the log, which it has not received.
func (c *session) applied(ctx context.Context, unread bool) (uint64, error) {
	process, first := "", 0 // that waited, and its sleeps
	for {
		slept := 0
		if process != "" {
			n, err := sleepCount(process)
			if err != nil {
				return 0, err
			}
			slept = n - first
		}
		row, err := c.values(ctx, 5, applyQuery)
		if err != nil {
			return 0, fmt.Errorf("wait until everything is applied: %w", err)
		}
		waits, hasAll, isBlocked := row[1] == "true", row[2] == "true", row[3] == "true"
		switch {
		case isBlocked:
			if _, err := c.row(ctx, terminateClients); err != nil {
				return 0, err
			}
		case waits && (hasAll && !unread || slept >= 2):
			return parseLSN(row[4])
		case waits:
			if process == "" {
				process = row[0]
				if first, err = sleepCount(process); err != nil {
					return 0, err
				}
			}
			if _, err := c.row(ctx, "SELECT pg_reload_conf()"); err != nil { // wake it, so that it looks for more at once. It can need a second for that
				return 0, err
			}
		}
		select {
		case <-ctx.Done():
			return 0, fmt.Errorf("wait until everything is applied: %w", ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// fetchStallTimeout is how long a host that lacks transactions waits for the next one, before another host takes over. The one that
// has them may have deleted that part of its log.
const fetchStallTimeout = 5 * time.Second

// awaitOffset waits until a server has applied its log up to a place.
func (c *session) awaitOffset(ctx context.Context, place uint64) error {
	last, since := "", time.Now()
	for {
		row, err := c.values(ctx, 2, fmt.Sprintf("SELECT concat(pg_last_wal_replay_lsn(), ' ', pg_last_wal_receive_lsn()), (pg_last_wal_replay_lsn() >= '%s')::text", lsn(place)))
		switch {
		case err != nil:
			return err
		case row[1] == "true":
			return nil
		case row[0] != last:
			last, since = row[0], time.Now()
		case time.Since(since) >= fetchStallTimeout:
			return fmt.Errorf("nothing has arrived for %v: the log of the server has the reason", fetchStallTimeout)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// sleepCount returns how often a process has gone to sleep.
func sleepCount(pid string) (n int, err error) {
	number, err := strconv.ParseUint(pid, 10, 32)
	if err != nil {
		return 0, err
	}
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", number))
	if err != nil {
		return 0, err
	}
	_, after, _ := strings.Cut(string(text), "\nvoluntary_ctxt_switches:")
	_, err = fmt.Sscan(after, &n)
	return n, err
}
