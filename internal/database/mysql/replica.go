package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// replication is the state of a replica, as SHOW REPLICA STATUS has it.
type replication map[string]string

func (c *session) replication(ctx context.Context) (replication, error) {
	names, all, err := c.query(ctx, "SHOW REPLICA STATUS")
	if err != nil || len(all) == 0 {
		return nil, err
	}
	r := replication{}
	for i, name := range names {
		r[strings.NewReplacer("Slave", "Replica", "Master", "Source").Replace(name)] = all[0][i]
	}
	return r, nil
}

// receives reports whether its source sends transactions. A source can refuse to do so after it has accepted the connection.
func (r replication) receives() bool {
	step, _, _ := strings.Cut(r["Replica_IO_State"], " ")
	return r["Replica_IO_Running"] == "Yes" && !slices.Contains([]string{"Checking", "Registering", "Requesting"}, step)
}

// byGTID reports whether it asks its source for the transactions that it lacks, and not for a place in the log.
func (r replication) byGTID() bool {
	return r["Auto_Position"] == "1" || r["Using_Gtid"] != "" && r["Using_Gtid"] != "No"
}

// received returns up to where it has received the log of its source.
func (r replication) received() place {
	return place{r["Source_Log_File"], number(r["Read_Source_Log_Pos"])}
}

// applied returns up to where it has applied the log of its source.
func (r replication) applied() place {
	return place{r["Relay_Source_Log_File"], number(r["Exec_Source_Log_Pos"])}
}

// Halt makes the server a replica that follows nobody.
func (s *Server) Halt(ctx context.Context) (database.PositionReport, error) {
	c, err := s.standby(ctx)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	return s.halt(ctx, c)
}

// standby returns a connection to the server, which is read-only then. A writable one is killed, and one with commits that still
// wait for a replica, because they would be confirmed. One that runs without its binary log gets it by another start.
func (s *Server) standby(ctx context.Context) (*session, error) {
	if run := s.run(); run != "" {
		if c, err := s.control(ctx); err == nil {
			writable, err := c.writable(ctx)
			waiting, err2 := c.waiting(ctx)
			if errors.Join(err, err2) == nil && !writable && !waiting {
				switch err := s.checkLog(ctx, c); {
				case err == nil && run != s.logless:
					return c, nil
				case err != nil && run == s.logless: // another start would not help
					c.close()
					return nil, err
				default:
					s.Log.Warn("database: the server is started again, with the binary log of its data", "error", cmp.Or(err, errors.New("the disk of the log is back")))
				}
			}
			c.close()
			if err := s.Kill(); err != nil {
				return nil, err
			}
		} else if ctx.Err() != nil || isRefused(err) {
			return nil, err
		} else if errors.Is(err, context.DeadlineExceeded) { // it hangs; one that recovers refuses at once
			if err := s.Kill(); err != nil {
				return nil, err
			}
		}
	}
	if _, running := s.process(); !running {
		if err := s.start(ctx); err != nil {
			return nil, err
		}
	}
	c, err := service.Connect(ctx, s.service(), s.control)
	if err != nil {
		return nil, err
	}
	if writable, err := c.writable(ctx); err != nil || writable {
		if !c.maria { // what SET PERSIST has written counts more than any option file
			err = errors.Join(err, c.exec(ctx, "RESET PERSIST IF EXISTS read_only", "RESET PERSIST IF EXISTS super_read_only"))
		}
		c.close()
		why := "see that it reads " + s.home.options
		if x := s.home.setting("read_only", ""); x.File > s.home.options { // in the same folder, it counts more
			why = "take read_only out of " + x.File
		}
		return nil, errors.Join(fmt.Errorf("%s does not start as a replica: %s", s.home.brand(), why), s.Kill(), err)
	}
	if err := s.checkLog(ctx, c); err != nil {
		c.close()
		s.logless = s.run()
		return nil, err
	}
	return c, nil
}

// writable reports whether clients can write. Since MariaDB 12, the setting is a word.
func (c *session) writable(ctx context.Context) (bool, error) {
	row, err := c.row(ctx, "SELECT @@global.read_only")
	return err == nil && (row[0] == "0" || row[0] == "OFF"), err
}

// superReadOnly chooses whether read_only also applies to administrators, such as this daemon. In MariaDB, it never does.
func (c *session) superReadOnly(ctx context.Context, on bool) error {
	if c.maria {
		return nil
	}
	return c.run(ctx, template("SET GLOBAL super_read_only = ?").with(on))
}

// halt ends what a read-only server receives, and waits until it has applied everything.
func (s *Server) halt(ctx context.Context, c *session) (database.PositionReport, error) {
	defer repeat(ctx, s.unlock)()
	s.hold.end()
	s.timeline.Store(0) // what it receives from now on has other promotions
	if err := s.checkCopy(); err != nil {
		return database.PositionReport{}, err
	}
	if err := errors.Join(s.noteLogs(ctx, c), s.keepSystem(s.system())); err != nil {
		return database.PositionReport{}, err
	}
	if err := c.superReadOnly(ctx, false); err != nil { // accounts are made here
		return database.PositionReport{}, err
	}
	if err := s.prepare(ctx, c); err != nil {
		return database.PositionReport{}, err
	}
	if err := errors.Join(c.endEvents(ctx), c.waitFor(ctx, 0)); err != nil { // an earlier primary applies transactions without waiting for replicas
		return database.PositionReport{}, err
	}
	r, err := c.replication(ctx)
	if err != nil {
		return database.PositionReport{}, err
	}
	if r != nil {
		s.received.compare(s.run(), r)
		if err := c.exec(ctx, "STOP REPLICA IO_THREAD"); err != nil {
			return database.PositionReport{}, err
		}
		if err := s.endDelay(ctx, c, r); err != nil {
			return database.PositionReport{}, err
		}
		if err := c.applyAll(ctx); err != nil {
			return database.PositionReport{}, err
		}
		if c.maria && strings.HasPrefix(r["Source_User"], general) { // another source may have sent what it did not log
			if err := c.hasLogged(ctx); err != nil {
				return database.PositionReport{}, err
			}
		}
		if err := c.exec(ctx, "STOP REPLICA", "RESET REPLICA ALL"); err != nil {
			return database.PositionReport{}, err
		}
	}
	if err := s.settle(ctx, c); err != nil {
		return database.PositionReport{}, err
	}
	if err := c.superReadOnly(ctx, true); err != nil {
		return database.PositionReport{}, err
	}
	var st database.Status
	if err := s.look(ctx, c, &st); err != nil {
		return database.PositionReport{}, err
	}
	st.SystemID = s.system()
	return st.PositionReport(), nil
}

// prepare makes the settings that the option file has, for a server that was started before it was written.
func (s *Server) prepare(ctx context.Context, c *session) error {
	s.errors = cmp.Or(s.findLog(ctx, c), s.errors)
	plugins := [][2]template{{"rpl_semi_sync_source", "semisync_source.so"}, {"rpl_semi_sync_replica", "semisync_replica.so"}, {"clone", "mysql_clone.so"}}
	if c.maria {
		plugins = [][2]template{{"metadata_lock_info", "metadata_lock_info.so"}}
	}
	for _, plugin := range plugins {
		row, err := c.row(ctx, "SELECT count(*) FROM information_schema.plugins WHERE plugin_name = '"+plugin[0]+"'")
		if err == nil && row[0] == "0" {
			err = c.exec(ctx, "INSTALL PLUGIN "+plugin[0]+" SONAME '"+plugin[1]+"'")
		}
		if err != nil && !c.maria { // MariaDB works without it, see unlock
			return err
		}
	}
	if err := c.set(ctx, atOnce); err != nil {
		return err
	}
	return c.exec(ctx, "SET GLOBAL rpl_semi_sync_replica_enabled = 0", "SET GLOBAL replica_net_timeout = 4")
}

// delays reports whether somebody makes it apply transactions later.
func (r replication) delays() bool { return r["SQL_Delay"] != "" && r["SQL_Delay"] != "0" }

// endDelay makes a replica that receives nothing more apply everything at once. CHANGE REPLICATION SOURCE deletes what was received and not applied,
// unless it names the place where the replica goes on.
func (s *Server) endDelay(ctx context.Context, c *session, r replication) error {
	if !r.delays() {
		return nil
	}
	s.Log.Warn("database: the delay of this replica has ended: commits and takeovers would wait for it", "alias", s.Alias, "seconds", r["SQL_Delay"])
	if err := c.exec(ctx, "STOP REPLICA"); err != nil {
		return err
	}
	r, err := c.replication(ctx)
	if err != nil {
		return err
	}
	change := template("CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0, SOURCE_AUTO_POSITION = 0, RELAY_LOG_FILE = ?, RELAY_LOG_POS = ?").with(r["Relay_Log_File"], number(r["Relay_Log_Pos"]))
	return c.run(ctx, change)
}

// applyAll waits until a replica that receives nothing more has applied everything.
func (c *session) applyAll(ctx context.Context) error {
	if err := c.exec(ctx, "START REPLICA SQL_THREAD"); err != nil {
		return err
	}
	return service.Until(ctx, "everything is applied", func() (bool, error) {
		r, err := c.replication(ctx)
		if err != nil {
			return false, err
		}
		switch r["Last_SQL_Errno"] {
		case "", "0":
		case fmt.Sprint(outOfOrder): // after a crash, it begins with what it has applied last
			if err := c.hasApplied(ctx, r); err != nil {
				return false, err
			}
			return false, c.exec(ctx, "SET GLOBAL sql_slave_skip_counter = 1", "START REPLICA SQL_THREAD")
		case fmt.Sprint(relayLogError), fmt.Sprint(relayLogError8): // the host lost its power, and its disk has no more of the log
			if c.maria {
				err := c.checkReceived(ctx, r)
				return err == nil, err
			}
			all, err := c.hasRetrieved(ctx, r)
			if err == nil && !all {
				err = cannotApply(r, c.rebuild)
			}
			return all, err
		default:
			return false, cannotApply(r, c.rebuild)
		}
		if !c.maria {
			return c.hasRetrieved(ctx, r)
		}
		// The state only says when it is worth reading the relay log.
		return strings.Contains(r["Replica_SQL_Running_State"], "has read all relay log") && c.isAtEnd(ctx, r), nil
	})
}

// hasRetrieved reports whether MySQL has applied everything that it has received.
func (c *session) hasRetrieved(ctx context.Context, r replication) (bool, error) {
	row, err := c.row(ctx, "SELECT gtid_subset(?, @@global.gtid_executed)", r["Retrieved_Gtid_Set"])
	return err == nil && row[0] == "1", err
}

// hasApplied returns an error unless the transaction at which a replica of MariaDB has stopped was applied here before. Otherwise somebody has
// written on this replica. It may have confirmed that transaction, so it must not go on without it. The error of the replica names the
// transaction, too, but a trigger can choose its number and its text.
func (c *session) hasApplied(ctx context.Context, r replication) error {
	next, err := c.nextTransaction(ctx, r)
	if err != nil {
		return errors.Join(cannotApply(r, c.rebuild), err)
	}
	state, err := c.logged(ctx)
	if err == nil && !covers(state, next) {
		err = fmt.Errorf("%w%s", cannotApply(r, c.rebuild), c.advice(ctx, listOf(state)))
	}
	return err
}

// cannotApply is the error of a replica that has received a transaction and cannot apply it. The message of the server stays there: it has the
// statement or the row, and other hosts and the page show this error.
func cannotApply(r replication, rebuild string) error {
	return fmt.Errorf("it cannot apply what it has received, perhaps because somebody has written on this host (error %d after %v, SHOW REPLICA STATUS there has more): to copy the data again, %s",
		number(r["Last_SQL_Errno"]), r.applied(), rebuild)
}

// source returns the statement that chooses a source. Its certificate is not verified, because nobody has to make one for each host.
func (s *Server) source(from database.Source, account string) statement {
	const change template = "CHANGE REPLICATION SOURCE TO SOURCE_HOST = ?, SOURCE_PORT = ?, SOURCE_USER = ?, SOURCE_PASSWORD = ?, SOURCE_CONNECT_RETRY = 1, " +
		"SOURCE_HEARTBEAT_PERIOD = 1, SOURCE_AUTO_POSITION = 1, GET_SOURCE_PUBLIC_KEY = 1, SOURCE_SSL = ?, SOURCE_SSL_VERIFY_SERVER_CERT = 0"
	there := parseConnect(from.ConnInfo)
	return change.with(from.Host.String(), number(there.port), account, s.password(), there.tls)
}

// isStill returns an error if a server is not as it was halted.
func (s *Server) isStill(ctx context.Context, c *session, own database.PositionReport) error {
	var now database.Status
	if err := s.look(ctx, c, &now); err != nil {
		return err
	}
	if now.Writable || now.Source.IsValid() || now.RunID != own.RunID || s.system() != own.SystemID || now.Position != own.Position {
		return errors.New("the server has changed since it was halted")
	}
	return nil
}

var errOlder = errors.New("it lacks transactions that it has written itself, and would skip them: its disk was probably set back")

// begin connects a halted server to a source, by GTID and without confirming anything.
func (s *Server) begin(ctx context.Context, c *session, from database.Source, account string) error {
	s.hold.wanted.Store(false)
	if older, err := c.isOlder(ctx, from); err != nil {
		return err
	} else if older {
		s.received.noteOlder()
		return errOlder
	}
	statements := []template{"STOP REPLICA", "SET GLOBAL rpl_semi_sync_replica_enabled = 0"}
	if c.maria {
		statements = append(statements, "SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos")
	}
	if err := c.exec(ctx, statements...); err != nil {
		return err
	}
	return c.run(ctx, s.source(from, account), statement{template: "START REPLICA"})
}

// reach waits until the server has everything that its source had at a place in the log. Before that, what it reports as its own
// place there can be the beginning of the file.
func (s *Server) reach(ctx context.Context, c *session, from database.Source) error {
	return service.Until(ctx, fmt.Sprintf("it has the transactions of %v", from.Host), func() (bool, error) {
		r, err := c.replication(ctx)
		if err == nil {
			err = s.problem(r)
		}
		return err == nil && r.applied().compare(parseConnect(from.ConnInfo).log) >= 0, err
	})
}

// Follow makes a halted server follow a primary. It confirms commits if the primary has an account for that.
func (s *Server) Follow(ctx context.Context, own database.PositionReport, from database.Source) error {
	c, err := s.control(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if err := s.isStill(ctx, c, own); err != nil {
		return err
	}
	if extra, err := c.lacking(ctx, setOf(from)); err != nil {
		return err
	} else if extra != "" {
		return c.errant(ctx, from.Host, extra)
	}
	if err := errors.Join(s.findLacks(ctx, c), s.noteLacks()); err != nil {
		return err
	}
	confirms := slices.Contains(parseConnect(from.ConnInfo).confirming, fmt.Sprint(numberOf(s.Self)))
	if lacks := s.lacks(); confirms && lacks != "" { // the primary hears of it in a moment, and makes it an account that does not confirm
		return errors.New(lacks)
	}
	if err := s.begin(ctx, c, from, accountOf(s.Self, from.Timeline, confirms)); errors.Is(err, errOlder) {
		return s.needsCopy(ctx, from, err)
	} else if err != nil {
		return err
	}
	if !confirms { // it gets another account in a moment, see admit: the driver has to see that it has been connected
		return s.connected(ctx, c, from)
	}
	if err := s.reach(ctx, c, from); err != nil {
		return err
	}
	s.received.forget()
	if err := c.exec(ctx, "STOP REPLICA"); err != nil {
		return err
	}
	if err := errors.Join(c.followByPlace(ctx), s.noteLogs(ctx, c)); err != nil {
		return err
	}
	if err := c.exec(ctx, "SET GLOBAL rpl_semi_sync_replica_enabled = 1", "START REPLICA"); err != nil {
		return err
	}
	return s.connected(ctx, c, from)
}

// connected waits until the server receives data from its source.
func (s *Server) connected(ctx context.Context, c *session, from database.Source) error {
	return service.Until(ctx, fmt.Sprintf("%v sends its transactions", from.Host), func() (bool, error) {
		r, err := c.replication(ctx)
		if err == nil && !r.receives() {
			err = s.problem(r)
		}
		return err == nil && r.receives(), err
	})
}

// followByPlace makes a replica ask for its place in the log of the source, and no longer for the transactions that it lacks. It
// then keeps what it has received when it crashes, and confirms what it has when it connects again: see the package comment.
func (c *session) followByPlace(ctx context.Context) error {
	return c.exec(ctx, "CHANGE REPLICATION SOURCE TO SOURCE_AUTO_POSITION = 0")
}

// lacks is the error of a host that has more than a primary.
func lacks(primary netip.Addr, extra string) error {
	return fmt.Errorf("it has transactions that %v lacks: %s", primary, extra)
}

// errant is that error with its remedy, for a replica on which somebody has written.
func (c *session) errant(ctx context.Context, primary netip.Addr, extra string) error {
	return fmt.Errorf("%w. Somebody has written on this replica, so it cannot begin to follow any more. Save what you need, and %s%s", lacks(primary, extra), c.rebuild, c.advice(ctx, extra))
}

// setOf returns the argument of lacking for a source that has described itself.
func setOf(from database.Source) func() (string, error) {
	return func() (string, error) { return from.GTIDSet, nil }
}

// Fetch makes a halted server follow another replica until it has what that one had.
func (s *Server) Fetch(ctx context.Context, own database.PositionReport, from database.Source) (database.PositionReport, error) {
	c, err := s.control(ctx)
	if err != nil {
		return database.PositionReport{}, err
	}
	defer c.close()
	if err := s.isStill(ctx, c, own); err != nil {
		return database.PositionReport{}, err
	}
	defer repeat(ctx, s.unlock)()
	if err := s.begin(ctx, c, from, general); err != nil {
		return database.PositionReport{}, err
	}
	if err := service.Until(ctx, fmt.Sprintf("the transactions of %v arrive", from.Host), func() (bool, error) {
		h, err := s.history(ctx, c, false)
		if err != nil || h.Contains(from.History) {
			return err == nil, err
		}
		r, err := c.replication(ctx)
		if err == nil {
			err = s.problem(r)
		}
		return false, err
	}); err != nil {
		return database.PositionReport{}, err
	}
	return s.halt(ctx, c)
}

// Repair halts the server, and asks for a copy if the primary lacks some of its transactions: these servers cannot remove any. It also
// asks for a copy if nobody knows which transactions the data have.
func (s *Server) Repair(ctx context.Context, from database.Source) (r database.PositionReport, discarded string, err error) {
	if why, wrong := errors.AsType[wrongCopy](s.checkCopy()); wrong && s.system() == from.SystemID {
		return r, "", s.needsCopy(ctx, from, why)
	}
	c, err := s.standby(ctx)
	if err != nil {
		return r, "", err
	}
	defer c.close()
	if r, err = s.halt(ctx, c); err != nil {
		return r, "", err
	}
	extra, err := c.lacking(ctx, setOf(from))
	if err != nil || extra == "" && r.ContinuedBy(from.History) {
		return r, "", err
	}
	extra = cmp.Or(extra, fmt.Sprintf("%d of timeline %d", r.Offset, r.Timeline))
	if err = s.needsCopy(ctx, from, lacks(from.Host, extra)); !errors.Is(err, database.ErrNeedsCopy) { // nothing is discarded
		return r, "", err
	}
	count := uint64(1)
	for _, f := range from.Forks {
		if f.Timeline == r.Timeline && f.Offset < r.Offset {
			count = r.Offset - f.Offset
		}
	}
	s.discarded.Add(count)
	return r, fmt.Sprintf("transactions of this host (%s; kept aside with the earlier data of %s%s)", extra, s.DataDir, c.advice(ctx, extra)), err
}

// needsCopy returns what is wrong with the data as a [database.ErrHopeless], or as a plain error if no copy can replace them now.
func (s *Server) needsCopy(ctx context.Context, from database.Source, wrong error) error {
	err := s.CanCopy()
	if err == nil {
		err = s.awaitDonor(ctx, from)
	}
	if err != nil {
		return fmt.Errorf("%w; copy the data of %v: %w", wrong, from.Host, err)
	}
	return fmt.Errorf("%w: %w", database.ErrNeedsCopy, wrong)
}
