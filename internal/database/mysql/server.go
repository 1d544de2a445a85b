// Package mysql lets package database use a server of MariaDB or MySQL on this host. It decides nothing.
//
// The daemon runs as root and talks to the server through its Unix socket. Replicas follow by GTID.
//
// # Who confirms commits
//
// The servers wait for any semi-synchronous replica. So that only those of a group count, a replica needs an account of its own
// to follow a promotion, and another one to confirm its commits: see accounts.go. Accounts are made on each host for itself and
// are not replicated.
//
// A replica first catches up by GTID and confirms nothing. Then it connects again with its place in the log of the primary, and
// semi-synchronously. This has two reasons, both seen with MariaDB 10.11:
//   - A replica that follows by GTID deletes what it has received and not applied when it starts again, also what it has confirmed.
//   - A replica that has received a transaction and connects again by GTID never confirms it. The primary then hangs forever.
//
// # Positions
//
// The timeline is in the table murakumo.promotion, the first transaction of each primary. The place is the number of transactions.
package mysql

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// Options are what a Server needs.
type Options = database.ServerOptions

// Server is a server of MariaDB or MySQL on this host.
type Server struct {
	Options
	files *datadir.Dir
	home  home
	// raised has the chores that fail, and ofPrimary those that count while this host is the primary.
	raised, ofPrimary problem.Set
	// background has what goes on after a call has returned, until stop is called.
	background sync.WaitGroup
	ctx        context.Context
	stop       context.CancelFunc

	looking sync.Mutex // held by Look and Tend, which have a connection of their own
	view    *session
	seen    database.Status // by the last look
	current map[string]bool // the followers that had everything once
	end     place           // of the log, when this was a primary
	claimed string          // the run during which Tend has written the option file
	// complaint is the last warning about accounts.
	complaint string
	// promotions are those that lead to timeline, and replaced reports that the table has others. See keepPromotions.
	promotions [][]string
	replaced   bool
	timeline   atomic.Uint64 // of this primary, as Promote and Confirm were told

	pid       atomic.Int64           // of the server, when it was found last
	crowded   atomic.Bool            // clients have all connections
	sessions  sync.Map               // the numbers of our own connections
	denied    atomic.Pointer[denial] // the last one; nil: somebody could log in since then
	logsIn    atomic.Bool            // see LogInAgain
	discarded atomic.Uint64          // transactions that repairs have removed
	settled   atomic.Pointer[string] // the key with which the accounts were made; nil: they may not exist, nor the table
	unnoted   atomic.Pointer[string] // filters that keep rows from this replica, until noteLacks has written them down
	loggedIn  time.Time              // last, with the general account
	admitting sync.Mutex             // held while accounts are compared and made
	touching  sync.Mutex             // held while Touch writes
	noting    sync.Mutex             // held while something that Tend has begun writes in the background
	claiming  sync.Mutex             // held while the option file is written
	errors    string                 // the file with its log, as it said when it ran; "": none, or unknown
	started   service.Start          // last
	onDisk    string                 // the run whose disk was there
	logless   string                 // the run that has a wrong binary log, although the option file names the right one
	donor     donor
	hold      hold
	own       ownStatement
	proof     service.Proof
	received  received
}

// New returns the server with this data folder. It need not run, and the folder may be empty.
func New(o Options) *Server {
	s := &Server{Options: o, files: &datadir.Dir{Path: o.DataDir, Programs: []string{"mariadbd", "mysqld"}, HidesFolders: true, Notes: o.StateDir, Kept: o.OnCopyStart, Attend: o.Attend, Log: o.Log}}
	s.ctx, s.stop = context.WithCancel(context.Background())
	return s
}

// Close ends what goes on, and the connection of Look.
func (s *Server) Close() {
	s.stop()
	s.background.Wait()
	s.looking.Lock()
	defer s.looking.Unlock()
	s.closeView()
}

// password returns the password of the accounts for replication. Replicas keep it where others can read it, so localPassword, that of the
// daemon's own account, is another one.
func (s *Server) password() secret { return replicationPassword(s.Keys()[0]) }

func replicationPassword(key string) secret { return passwordOf(key, "mysql replication") }

func localPassword(key string) secret { return passwordOf(key, "mysql login") }

// passwordOf returns a password that follows from a key of the cluster. Rules for passwords ask for letters of each kind.
func passwordOf(key, purpose string) secret {
	return secret("Mk-" + hex.EncodeToString(database.Secret(key, purpose)[:12]))
}

// Poll returns how the server looks, and changes nothing.
func (s *Server) Poll(ctx context.Context) (found database.Status, _ error) {
	s.looking.Lock()
	defer s.looking.Unlock()
	defer func() { s.seen = found }()
	empty := !datadir.Exists(filepath.Join(s.DataDir, "mysql"))
	if empty {
		if err := s.files.CheckDisk(); err != nil {
			return database.Status{}, err
		}
	}
	if s.home.program == "" { // all other calls come after a successful look
		h, err := findHome(ctx, s.DataDir)
		if err != nil {
			return database.Status{}, err
		}
		s.home = h
		s.files.SetOwner(h.owner)
	}
	if empty || s.files.Is(datadir.Copying) {
		return database.Status{Empty: true}, nil
	}
	if run := s.run(); run == "" || run != s.onDisk { // only a start can bring other data
		if err := s.files.ExpectDisk(); err != nil {
			return database.Status{}, err
		}
	}
	st := database.Status{SystemID: s.system(), Restored: s.isRestored(), SyncGroup: database.SyncGroup{Acks: -1}, Filtered: s.lacks() != ""}
	if why, wrong := errors.AsType[wrongCopy](s.checkCopy()); wrong { // Halt returns other errors
		st.RepairIncomplete, st.Unready = true, why.Error()
	}
	if _, running := s.process(); !running {
		s.closeView()
		return st, nil
	}
	var err error
	for range 2 { // the connection can be that to an earlier server
		if s.view == nil {
			if s.view, err = s.connect(ctx); err != nil {
				if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) || isError(err, tooManyConnections) || isRefused(err) {
					return st, err
				}
				return st, nil // it starts
			}
		}
		answer := st
		if err = s.look(ctx, s.view, &answer); err == nil {
			if s.crowded.Swap(false) {
				s.closeView() // it can be the last connection for an administrator, which other calls need
			}
			if answer.Writable {
				answer.Filtered, answer.RepairIncomplete, answer.Unready = false, false, ""
				s.proof.Forget()
			} else {
				if flaw := s.proof.Flaw(&s.background, s.flaw); answer.Unready == "" {
					answer.Unready = flaw
				}
				if answer.Filtered {
					answer.Unready = s.lacks()
				}
			}
			return answer, nil
		} else if _, ok := errors.AsType[wrongLog](err); ok {
			st.Unready = cmp.Or(st.Unready, err.Error()) // it has no position, until Halt has started it again
			return st, nil
		}
		s.closeView()
		if ctx.Err() != nil {
			break
		}
	}
	return st, err
}

func (s *Server) closeView() {
	if s.view != nil {
		s.view.close()
		s.view = nil
	}
}

func (s *Server) look(ctx context.Context, c *session, st *database.Status) error {
	if err := s.checkLog(ctx, c); err != nil {
		return err
	}
	writable, err := c.writable(ctx)
	if err != nil {
		return err
	}
	port, err := c.row(ctx, "SELECT @@port, "+c.encrypts())
	if err != nil {
		return err
	}
	st.Up, st.Writable, st.ConnInfo, st.RunID, st.SyncGroup.Acks = true, writable, "port="+port[0], s.run(), -1
	if strings.EqualFold(port[1], "yes") {
		st.ConnInfo += " tls=1"
	}
	if st.History, err = s.history(ctx, c, st.Writable); err != nil {
		return err
	}
	has, err := c.readBack(ctx)
	if err != nil {
		return err
	}
	if st.Writable {
		st.NoWrites = s.unkept(has, forWrites)
		return s.lookAtFollowers(ctx, c, has, st)
	}
	st.Unready = cmp.Or(st.Unready, s.unkept(has, byRestart, atOnce, forWrites))
	if datadir.Exists(s.systemFile()) { // otherwise nobody has chosen the data
		if err := s.findLacks(ctx, c); err != nil {
			return err
		}
		st.Filtered = s.lacks() != ""
	}
	r, err := c.replication(ctx)
	if st.LostTransactions = s.received.compare(st.RunID, r); err != nil || r == nil {
		return err
	}
	_, promotion, confirms := parseAccount(r["Source_User"])
	st.Source, _ = netip.ParseAddr(r["Source_Host"])
	st.SourceTimeline = promotion
	// One that should confirm commits and does not yet has to be told again.
	st.Streaming = promotion != 0 && r.receives() && r["Replica_SQL_Running"] == "Yes" && confirms != r.byGTID()
	if confirms && r.delays() {
		st.RestartReason = "its replication has a delay, for which a takeover would wait" // see endDelay
	}
	if why := s.problem(r); why != nil && r["Replica_SQL_Running"] == "No" && r["Last_SQL_Error"] != "" {
		st.Unready = why.Error()
	} else if why != nil && !r.receives() {
		st.Silence = why.Error()
	} else if !r.receives() { // after each takeover, a replica gets another account
		st.Silence = "it connects again in a moment"
	}
	st.Replay = database.Replay{Received: r.received().ordinal(), Applied: r.applied().ordinal()}
	if seconds, err := strconv.ParseFloat(r["Seconds_Behind_Source"], 64); err == nil {
		st.Lag = time.Duration(seconds * float64(time.Second))
	}
	return nil
}

// encrypts is YES in SQL if the server has a certificate.
func (c *session) encrypts() template {
	return c.either("@@have_ssl", "(SELECT value FROM performance_schema.tls_channel_status WHERE channel = 'mysql_main' AND property = 'Enabled')")
}

// lookAtFollowers finds who follows this promotion, and who may confirm its commits.
func (s *Server) lookAtFollowers(ctx context.Context, c *session, has readings, st *database.Status) error {
	followers, err := s.followers(ctx, c)
	if err != nil {
		return err
	}
	current := map[string]bool{}
	for _, f := range followers {
		if f.current || s.current[f.connection] {
			current[f.connection] = true
			if f.timeline == st.Timeline && f.host.IsValid() {
				st.Replicas = append(st.Replicas, f.host)
			}
		}
	}
	s.current = current
	accounts, err := s.accounts(ctx, c)
	if err != nil {
		return err
	}
	var confirming []uint32
	var names []string
	for _, name := range accounts {
		if h, timeline, confirms := parseAccount(name); confirms && timeline == st.Timeline {
			confirming, names = append(confirming, h), append(names, strconv.FormatUint(uint64(h), 10))
		}
	}
	if st.SyncGroup, err = s.waits(ctx, c, has, confirming); err != nil {
		return err
	}
	if mute, err := c.isUnheard(ctx, st.SyncGroup.Acks); err != nil {
		return err
	} else if mute { // connected is not enough: somebody can have started their replication by hand
		st.Replicas = slices.DeleteFunc(st.Replicas, func(h netip.Addr) bool { return slices.Contains(confirming, numberOf(h)) })
	}
	if st.CopyDeadlock, err = s.isDeadlocked(ctx, c, st.SyncGroup.Acks); err != nil {
		return err
	}
	s.hold.wanted.Store(st.CopyDeadlock)
	at, err := c.endOfLog(ctx)
	if err != nil && !errors.Is(err, errNoLog) { // see Ready: nobody has chosen these data
		return err
	}
	st.ConnInfo += " log=" + at.String() + " confirm=" + strings.Join(names, ",")
	if port := s.donor.port(); port != 0 {
		st.ConnInfo += fmt.Sprintf(" copy=%d "+detached, port)
	}
	return nil
}

// isUnheard reports whether commits wait for need replicas, and none confirms any.
func (c *session) isUnheard(ctx context.Context, need int) (bool, error) {
	if need <= 0 {
		return false, nil
	}
	if n, err := c.confirming(ctx); err != nil || n > 0 {
		return false, err
	}
	return c.waiting(ctx)
}

// entrance is what a server tells others about itself in Status.Connect.
type entrance struct {
	port, copy string
	tls        bool     // it has a certificate
	detached   bool     // its daemon knows that protocol
	log        place    // the end of the log
	confirming []string // the numbers of the hosts that confirm commits
}

func parseConnect(text string) entrance {
	e := entrance{port: "3306"}
	for word := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(word, "=")
		if word == "tls=1" {
			e.tls = true
		} else if word == detached {
			e.detached = true
		} else if key == "confirm" {
			e.confirming = strings.Split(value, ",")
		} else if key == "log" {
			e.log = parsePlace(value)
		} else if _, err := strconv.ParseUint(value, 10, 16); err == nil && key == "port" {
			e.port = value
		} else if err == nil && key == "copy" {
			e.copy = value
		}
	}
	return e
}

// TestCommit commits something and returns when that is confirmed. It has a connection without the lock of control: who holds that must not
// wait for a replica, because only Confirm can end the wait.
func (s *Server) TestCommit(ctx context.Context) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	row, err := c.row(ctx, "SELECT coalesce(max(timeline), 0) FROM murakumo.promotion")
	if err != nil {
		return err
	}
	if err := c.exec(ctx, "SET SESSION innodb_lock_wait_timeout = 3"); err != nil { // an earlier one can still wait
		return err
	}
	result, err := c.conn.ExecContext(ctx, "UPDATE murakumo.promotion SET proofs = proofs + 1 WHERE timeline = ?", number(row[0]))
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil || n != 1 {
		return errors.Join(errors.New("the table murakumo.promotion has lost its last row"), err)
	}
	return nil
}

// Wait returns when the server has ended, or ctx is done.
func (s *Server) Wait(ctx context.Context) { service.Wait(ctx, s.process) }

// Discarded returns how many transactions repairs have removed since the daemon started.
func (s *Server) Discarded() uint64 { return s.discarded.Load() }
