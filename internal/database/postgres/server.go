// Package postgres lets package database use a PostgreSQL server on this host. It decides nothing.
//
// The daemon runs as root. It talks to the server through its Unix socket as the owner of the data folder, and runs
// PostgreSQL's own programs as that user. Settings are changed by ALTER SYSTEM, or in postgresql.auto.conf while the server
// is stopped or refuses that.
package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// Options are what a Server needs.
type Options = database.ServerOptions

// Server is a PostgreSQL server on this host.
type Server struct {
	Options
	files *datadir.Dir
	home  home
	// background has what goes on after a call has returned.
	background sync.WaitGroup
	ofPrimary  problem.Set // counts while this host is the primary

	looking sync.Mutex // held by Look, which has a connection of its own, and by Tend
	view    *session
	control controlData
	last    sight
	onDisk  postmaster // whose disks were noted
	// unadmitted is why Tend could not admit the other data hosts; "": it could.
	unadmitted string
	freedAt    time.Time // see freeLog
	reviewedAt time.Time // see endOverrides
	// tending reports that Tend has followed the last look. Otherwise the database may be paused, and work in the background begins no change.
	tending atomic.Bool
	// restarts reports that the last look has asked for a restart.
	restarts atomic.Bool

	admitted atomic.Bool // the roles exist on this primary
	// byOwnRole reports that the daemon logs in as localRole, because the server refused the owner of the data folder.
	byOwnRole atomic.Bool
	claiming  sync.Mutex  // held by claim
	claimed   atomic.Bool // this daemon has begun to look after the server

	started service.Start // last
	failed  atomic.Bool   // the server has accepted no connection since then

	// ledAt is when a look last saw the primary; nil: the server has started or was a replica since.
	ledAt atomic.Pointer[time.Time]

	access atomic.Pointer[accessFiles] // as last asked
	survey survey

	proof  service.Proof                 // of a replica
	joined atomic.Pointer[service.Start] // how long its log was when it began to follow
	// followed is the run of the server that was told to follow last, see expectOneHistory.
	followed atomic.Pointer[string]

	kept string // the roles when keepRoles found nothing to do
	// remadeAt is when keepRoles made them last, and remadeFor with which password. It is only compared with the present one.
	remadeAt  time.Time
	remadeFor string

	// restoring is the process of the server that was seen while it restored a backup.
	restoring atomic.Int64

	copies  slotCopies
	missing missingLog

	promoted  atomic.Bool // its timeline began in the present file of the log
	announced atomic.Bool // a checkpoint was asked for since the promotion, see announce

	prepared atomic.Pointer[checkpoint] // see Checkpoint

	discarded atomic.Uint64 // transactions that repairs have removed
}

// role is PostgreSQL's role for replication and repairs.
const role = "murakumo"

// New returns the server with this data folder. It need not run, and the folder may be empty.
func New(o Options) *Server {
	return &Server{Options: o, files: &datadir.Dir{Path: o.DataDir, Programs: []string{"postgres", "pg_basebackup"}, Notes: o.StateDir, Kept: o.OnCopyStart, Attend: o.Attend, Log: o.Log}, copies: slotCopies{tried: map[string]time.Time{}}}
}

// sight is what a look has found, for Tend.
type sight struct {
	database.Status
	settings readings
	refused  bool // the server does not let the daemon log in
	// chosen reports that a replica has got a restored timeline from its primary, and its data do not say so yet.
	chosen bool
}

// Poll returns how the server looks.
func (s *Server) Poll(ctx context.Context) (database.Status, error) {
	s.looking.Lock()
	defer s.looking.Unlock()
	seen, err := s.see(ctx)
	if s.predatesCopy(seen.Status) {
		seen = sight{Status: database.Status{SystemID: seen.SystemID, Empty: true,
			Unready: "its data are older than its last copy, which went to another disk. Repair a host with newer data. If there is none, delete " + s.files.CopyFile()}}
	}
	s.last = seen
	s.tending.Store(false)
	s.restarts.Store(seen.RestartReason != "")
	return seen.Status, err
}

// hasData reports whether the data folder has a database. Base backups send this file last.
func (s *Server) hasData() bool { return datadir.Exists(filepath.Join(s.DataDir, "global/pg_control")) }

// see looks at the folder, and at the server if one runs.
func (s *Server) see(ctx context.Context) (seen sight, err error) {
	hasData := s.hasData()
	if !hasData {
		if err := s.files.CheckDisk(); err != nil {
			return seen, err
		}
	}
	if s.home.programs == "" { // all other calls come after a successful look
		if s.home, err = findHome(s.DataDir, s.Unit); err != nil {
			s.home = home{}
			return seen, err
		}
		s.files.SetOwner(s.home.owner)
	}
	if seen.Empty = s.files.Is(datadir.Copying); seen.Empty {
		return seen, nil
	}
	if seen.Empty = !hasData; seen.Empty {
		return seen, s.expectNoFiles()
	}
	p, running := s.postmaster()
	if !running || p != s.onDisk { // only a start can bring other data
		if err := s.files.ExpectDisk(); err != nil {
			return seen, err
		}
	}
	seen.RepairIncomplete, seen.SyncGroup.Acks = s.files.Is(repairing), -1
	if s.view != nil && (!running || s.view.server != p.pid) {
		s.closeView()
	}
	if running && s.view == nil {
		s.view, err = s.connectTo(ctx, "postgres", forLooking)
	}
	if s.view != nil {
		answered := seen
		if err = s.seeRunning(ctx, s.view, &answered); err == nil {
			return answered, nil
		}
		s.closeView()
	}
	c, unread := s.readControl(ctx)
	seen.SystemID, seen.Position, seen.Restored, seen.refused = c.system, c.position, s.isRestored(c.position.Timeline), isRefused(err)
	if isRecovering(err) { // with another error, it may work for clients: pg_hba.conf can refuse this daemon, or all connections are in use
		err = nil
	}
	return seen, cmp.Or(unread, err)
}

// seeRunning adds what a server answers.
func (s *Server) seeRunning(ctx context.Context, c *session, seen *sight) (err error) {
	if seen.settings, err = s.look(ctx, c, &seen.Status); err != nil {
		return err
	}
	if s.ledAt.Store(nil); seen.Writable && s.admitted.Load() {
		s.ledAt.Store(new(time.Now()))
	}
	if err := s.noteAccess(ctx, c); err != nil {
		return err
	}
	if s.isRestoring() {
		s.restoring.Store(int64(c.server))
	}
	// PostgreSQL deletes the file that tells it a moment before the server has its new timeline.
	restored := s.isRestored(seen.Timeline) || !seen.Writable && s.restoring.Load() == int64(c.server)
	seen.chosen = restored && !s.isRestoring() && s.followsChosen(seen.Status)
	seen.Restored = restored && !seen.chosen
	if seen.Writable {
		seen.NoWrites = seen.settings.mistakes(forWrites)
		s.copies.forget()
		s.proof.Forget()
		return nil
	}
	seen.Unready = cmp.Or(s.unadmitted, joined(seen.settings.mistakes(byRestart, byReload, forWrites), s.proof.Flaw(&s.background, s.flaw)))
	if seen.Streaming {
		seen.RestartReason = s.whyRestart(ctx, c)
	} else if seen.Source.IsValid() {
		seen.Silence = s.silence()
	}
	return nil
}

// expectNoFiles returns an error if the folder has files of something else. A copy would move them away.
func (s *Server) expectNoFiles() error {
	files, err := os.ReadDir(s.DataDir)
	harmless := []string{datadir.LostAndFound, autoConf, "standby.signal"} // a new disk has the first one, and the drop-in of the unit writes the others before each start
	files = slices.DeleteFunc(files, func(x os.DirEntry) bool { return slices.Contains(harmless, x.Name()) })
	if errors.Is(err, os.ErrNotExist) || err == nil && len(files) == 0 || datadir.Exists(filepath.Join(s.DataDir, "PG_VERSION")) {
		return nil
	}
	return cmp.Or(err, fmt.Errorf("%s has files, but no data of PostgreSQL: mount its disk if that is missing, correct `data` in the configuration, or name an empty folder inside it", s.DataDir))
}

func (s *Server) closeView() {
	if s.view != nil {
		s.view.close()
		s.view = nil
	}
}

// lookQuery identifies the run of the server by its checkpointer. That goes on during a promotion, and has another start after each crash.
var lookQuery = `SELECT pg_is_in_recovery()::text, (SELECT system_identifier::text FROM pg_control_system()),
 current_setting('primary_conninfo'), ` + streams + `::text,
 coalesce((SELECT string_agg(application_name, ' ') FROM pg_stat_replication WHERE state = 'streaming'), ''), current_setting('port'),
 CASE WHEN pg_is_in_recovery() AND pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()
  THEN greatest(0, extract(epoch FROM now() - pg_last_xact_replay_timestamp())) ELSE 0 END::text,
 EXISTS (SELECT FROM pg_roles WHERE rolname = '` + role + `')::text,
 CASE WHEN pg_is_in_recovery() THEN extract(epoch FROM greatest(pg_last_xact_replay_timestamp(), (SELECT checkpoint_time FROM pg_control_checkpoint()))) ELSE 0 END::text,
 (SELECT concat(pid, ' ', extract(epoch FROM backend_start)) FROM pg_stat_activity WHERE backend_type = 'checkpointer'),
 CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END::text, ` + requiredColumns()

// look fills in the status of a running server, and returns the settings on which the promise rests.
func (s *Server) look(ctx context.Context, c *session, st *database.Status) (readings, error) {
	row, err := c.values(ctx, 11+len(requirements), lookQuery)
	if err != nil {
		return nil, err
	}
	has := readingsOf(row[11:])
	st.Up, st.Writable, st.SystemID = true, row[0] == "false", row[1]
	st.ConnInfo = "port=" + row[5]
	st.Source, st.SourceTimeline = sourceOf(row[2])
	st.Streaming = row[3] == "true"
	st.NeverJoined = row[7] == "false" // each primary makes the role, and its replicas get it with the data
	if lag, err := strconv.ParseFloat(row[6], 64); err == nil {
		st.Lag = time.Duration(lag * float64(time.Second))
	}
	if newest, err := strconv.ParseFloat(row[8], 64); err == nil && newest > 0 {
		st.LastCommitAt = time.UnixMilli(int64(newest * 1000))
	}
	st.RunID = row[9]
	if st.History, err = s.history(ctx, c); err != nil {
		return nil, err
	}
	end, _ := parseLSN(row[10])
	st.TornTail = st.Offset - c.whole(end, st.Offset)
	if !st.Writable {
		st.Replay, st.Unapplied = database.Replay{Received: st.Offset, Applied: end}, st.Offset-min(end, st.Offset)
	}
	for _, name := range strings.Fields(row[4]) {
		if h, timeline, ok := parseName(name); ok && timeline == st.Timeline {
			st.Replicas = append(st.Replicas, h)
		}
	}
	if st.Writable {
		st.SyncGroup = s.parseNames(st.Timeline, has["synchronous_standby_names"])
	}
	return has, nil
}

// nameOf returns the name under which a host follows a promotion. Only such replicas confirm commits.
func nameOf(h netip.Addr, timeline uint64) string { return fmt.Sprintf("%v/%d", h, timeline) }

func parseName(name string) (h netip.Addr, timeline uint64, ok bool) {
	host, number, _ := strings.Cut(name, "/")
	h, err := netip.ParseAddr(host)
	timeline, err2 := strconv.ParseUint(number, 10, 64)
	return h, timeline, err == nil && err2 == nil
}

// sourceOf returns whom a server follows under which promotion, from its setting primary_conninfo.
func sourceOf(conninfo string) (h netip.Addr, timeline uint64) {
	for word := range strings.FieldsSeq(conninfo) {
		key, value, _ := strings.Cut(word, "=")
		switch value = strings.Trim(value, "'"); key {
		case "host":
			h, _ = netip.ParseAddr(value)
		case "application_name":
			_, timeline, _ = parseName(value)
		}
	}
	return h, timeline
}

// conninfo returns how to reach another server as the role for replication.
func (s *Server) conninfo(from database.Source, name string) string {
	port := cmp.Or(strings.TrimPrefix(from.ConnInfo, "port="), "5432")
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		port = "5432"
	}
	// A dead host is noticed after six seconds at most.
	return fmt.Sprintf("host=%v port=%s user=%s application_name=%s connect_timeout=3 keepalives_idle=2 keepalives_interval=1 keepalives_count=3 tcp_user_timeout=6000",
		from.Host, port, role, name)
}

// Halt makes the server a replica that follows nobody.
func (s *Server) Halt(ctx context.Context) (database.PositionReport, error) {
	defer s.copies.restart.Store(false)
	c, err := s.standby(ctx)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	return s.halt(ctx, c)
}

// standby returns a connection to the server, which is a replica then. A writable one is killed.
func (s *Server) standby(ctx context.Context) (*session, error) {
	p, running := s.postmaster()
	if !running {
		return s.startedStandby(ctx, "")
	}
	c, err := s.connect(ctx)
	// Without a socket, an administrator has restarted it a moment ago.
	if err != nil && (ctx.Err() != nil || (p.sockets == "" || isRecovering(err)) && datadir.Exists(s.standbySignal())) {
		c, err := s.accepted(ctx) // after a crash this can take long, and another start would begin again
		if !errors.Is(err, errStuck) {
			return c, err
		}
		s.Log.Warn("database: the replica does not finish its shutdown; killing it and starting it again", "alias", s.Alias)
	}
	if err == nil {
		row, err := c.values(ctx, 2, "SELECT pg_is_in_recovery()::text, current_setting('synchronous_standby_names')")
		isReplica := err == nil && row[0] == "true"
		why := ""
		if s.restarts.Swap(false) && isReplica {
			why = s.whyRestart(ctx, c)
		}
		if isReplica && row[1] != "" && why == "" { // without a name since its start, commits might not wait at once: see noStandby
			return c, nil
		}
		defer c.close()
		if err != nil && errors.Is(ctx.Err(), context.Canceled) {
			return nil, err // a newer call has interrupted this one, and the server may be a good replica
		}
		if isReplica {
			if err := s.expectStart(ctx, c); err != nil {
				return nil, err
			}
			s.Log.Info("database: restarting the replica", "alias", s.Alias, "reason", cmp.Or(why, "something else has started it"))
			stopping, cancel := context.WithTimeout(ctx, restartTime)
			defer cancel()
			_ = s.signal(stopping, syscall.SIGINT) // otherwise it is killed, and recovers for longer
		}
	}
	return s.startedStandby(ctx, "") // that kills the present server
}

// restartTime is how long a replica may take to stop for a restart.
const restartTime = 5 * time.Second

// whyRestart returns why a replica should start again now, "" if it should not. One that receives nothing may be needed for a takeover, and a
// restart would end an operator's pause of the replay.
func (s *Server) whyRestart(ctx context.Context, c *session) string {
	switch {
	case s.copies.restart.Load() && c.is(ctx, replays+" AND "+unused):
		return "it takes copies of logical replication slots"
	case service.IsReplaced(c.server) && c.is(ctx, replays) && s.startsAgain(ctx, c):
		return "an upgrade has replaced its program"
	}
	return ""
}

// Conditions of SQL about a replica.
const (
	streams = "EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')"
	replays = streams + " AND NOT pg_is_wal_replay_paused()"
	unused  = "NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name <> 'murakumo')"
)

// startedStandby starts the server as a replica of a primary, or of nobody, and returns a connection to it.
func (s *Server) startedStandby(ctx context.Context, primary string) (*session, error) {
	if err := s.start(ctx, primary); err != nil {
		return nil, err
	}
	return s.accepted(ctx)
}

// accepted returns a connection to a server that has been started, or errStuck.
func (s *Server) accepted(ctx context.Context) (*session, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c, err := service.Connect(ctx, s.service(), func(ctx context.Context) (*session, error) {
		c, err := s.connect(ctx)
		if err != nil && s.isStuck() {
			cancel(errStuck)
		}
		return c, err
	})
	if errors.Is(context.Cause(ctx), errStuck) {
		err = errStuck
	}
	s.failed.Store(err != nil)
	return c, err
}

// halt ends the receiver of a replica, and waits until it has applied everything.
func (s *Server) halt(ctx context.Context, c *session) (database.PositionReport, error) {
	s.ledAt.Store(nil)
	if err := s.noteAccess(ctx, c); err != nil { // that is faster than to ask the program
		return database.PositionReport{}, err
	}
	if _, err := s.claim(ctx); err != nil && !errors.Is(err, errAdmit) { // Tend finds that, too. A takeover by another host needs the position all the same
		return database.PositionReport{}, err
	}
	if err := s.forgetRestore(ctx, c); err != nil {
		return database.PositionReport{}, err
	}
	if err := c.lockSettings(ctx); err != nil { // before the overrides are read
		return database.PositionReport{}, err
	}
	settings, err := s.forReplicas(ctx, c)
	if err != nil {
		return database.PositionReport{}, err
	}
	settings = append(settings, s.autoSettings().override(standbyDelay, "0")...) // no query delays a takeover
	// While it follows nobody, it would write to its log each time that it looks for more. The slot is one that another program has used.
	if err := s.set(ctx, c, append(settings, "primary_conninfo", "", "primary_slot_name", "", "restore_command", "",
		"synchronous_standby_names", noStandby(), "restart_after_crash", "on", retryDelay, "1h")...); err != nil {
		return database.PositionReport{}, err
	}
	if _, err := c.row(ctx, "SELECT pg_wal_replay_resume()::text"); err != nil {
		return database.PositionReport{}, err
	}
	place, err := c.applied(ctx, s.missing.unread)
	if err != nil {
		return database.PositionReport{}, err
	}
	s.missing.unread = false
	var st database.Status
	_, err = s.look(ctx, c, &st)
	st.Offset = place // without the part of a record at the end of the log, which no other host can fetch
	return st.PositionReport(), err
}

// retryEvery is how often a replica tries to connect to its primary.
const retryEvery = "500ms"

// approach gives a halted server a log, a history and a password with which it can follow another one, and connects to it.
func (s *Server) approach(ctx context.Context, own database.PositionReport, from database.Source) (*session, error) {
	if err := s.cutRemainder(ctx, own); err != nil {
		return nil, err
	}
	if _, err := s.agree(ctx, from); err != nil {
		return nil, err
	}
	return s.connectFor(ctx, from.History)
}

// Follow makes a halted server follow a primary.
func (s *Server) Follow(ctx context.Context, own database.PositionReport, from database.Source) error {
	if err := s.expectOneHistory(own, from); err != nil {
		return err
	}
	c, err := s.approach(ctx, own, from)
	if err != nil {
		return err
	}
	defer c.close()
	s.getDeleted(ctx, c, own, from)
	if err := c.lockSettings(ctx); err != nil {
		return err
	}
	if err := s.change(ctx, c, s.autoSettings().takeBack(standbyDelay)); err != nil {
		return err
	}
	s.joined.Store(service.Now(s.home.owner, s.home.log))
	s.followed.Store(&own.RunID)
	s.copies.due.Store(true)
	return s.set(ctx, c, retryDelay, retryEvery,
		"primary_conninfo", s.conninfo(from, nameOf(s.Self, from.Timeline))+" passfile="+s.passwordFile())
}

// Fetch makes a halted server follow another replica until it has what that one had.
func (s *Server) Fetch(ctx context.Context, own database.PositionReport, from database.Source) (database.PositionReport, error) {
	c, err := s.approach(ctx, own, from)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	if err := s.set(ctx, c, retryDelay, retryEvery, "primary_conninfo", s.conninfo(from, "fetch")+" passfile="+s.passwordFile()); err != nil {
		return database.PositionReport{}, err
	}
	if err := c.arrive(ctx, from.Offset); err != nil {
		return database.PositionReport{}, fmt.Errorf("fetch transactions from %v: %w", from.Host, err)
	}
	return s.halt(ctx, c)
}

// Promote makes a halted server accept writes on a timeline.
func (s *Server) Promote(ctx context.Context, timeline uint64, g database.SyncGroup) error {
	c, err := s.connectFor(ctx, database.History{})
	if err != nil {
		return err
	}
	defer c.close()
	if err := s.set(ctx, c, asPrimary(s.names(timeline, g))...); err != nil {
		return err
	}
	// PostgreSQL takes the next number for which it knows no history. Another host can have used that up.
	h, err := s.history(ctx, c)
	if err != nil {
		return err
	}
	for used := h.Timeline + 1; used < timeline; used++ {
		if err := s.createHistory(used); err != nil {
			return err
		}
	}
	if _, err := c.row(ctx, "SELECT pg_promote(false)::text"); err != nil {
		return err
	}
	if err := c.until(ctx, "it is promoted", "SELECT (NOT pg_is_in_recovery())::text"); err != nil {
		return err
	}
	if h, err = s.history(ctx, c); err == nil && h.Timeline != timeline {
		err = fmt.Errorf("PostgreSQL has taken timeline %d, not %d", h.Timeline, timeline)
	}
	if err != nil {
		return err
	}
	s.promoted.Store(true)
	s.announced.Store(false)
	s.forgetSource()
	// A subscriber can have read more from the last primary than this server has. It would leave out what is at the same places now.
	if _, err := c.row(ctx, "SELECT pg_switch_wal() WHERE EXISTS (SELECT FROM pg_replication_slots WHERE slot_type = 'logical')"); err != nil {
		return err
	}
	s.admitted.Store(false)
	if err := s.admit(ctx, c); err != nil { // such as rules for passwords. The roles are there since an earlier primary
		s.admitted.Store(true) // so that keepRoles tries again
		s.noteRoles(err)
	}
	return nil
}

// TestCommit commits a message and returns when that is confirmed.
func (s *Server) TestCommit(ctx context.Context) error {
	err := s.commitMessage(ctx)
	// With strict, the only replica that can confirm it may need the checkpoint for its repair. The commit goes first, because clients wait for it.
	if first := !s.announced.Swap(true); first || err == nil {
		s.background.Go(s.announce)
	}
	return err
}

func (s *Server) commitMessage(ctx context.Context) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	c.warned = false
	_, err = c.row(ctx, "SET synchronous_commit = on; SET client_min_messages = warning; SELECT pg_logical_emit_message(true, 'murakumo', '')::text")
	if err == nil && c.warned { // PostgreSQL reports success then
		return errors.New("somebody has cancelled the wait of a commit for its replicas")
	}
	return err
}

// announce writes a checkpoint, which tells pg_rewind on other hosts of the promotion. And if files of the log are archived, a new one begins:
// PostgreSQL renames the last one at the next promotion, and a replica that was away since before this one would ask for it in vain.
func (s *Server) announce() {
	ctx := context.Background()
	c, err := s.connect(ctx)
	if err == nil {
		defer c.close()
		if s.promoted.Swap(false) {
			_, _ = c.row(ctx, "SELECT pg_switch_wal() WHERE current_setting('archive_mode') <> 'off'")
		}
		_, err = c.row(ctx, "CHECKPOINT")
	}
	if err != nil { // PostgreSQL writes one by itself, within minutes
		s.announced.Store(false)
	}
}

// Close waits for what goes on, and closes the connection of Look.
func (s *Server) Close() {
	s.looking.Lock()
	if s.copies.cancel != nil {
		s.copies.cancel()
	}
	s.closeView()
	s.last = sight{}
	s.looking.Unlock()
	s.background.Wait()
}

var errStopped = errors.New("PostgreSQL does not run")
