package mysql

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/service"
)

// Promote makes a halted server accept writes on a timeline.
func (s *Server) Promote(ctx context.Context, timeline uint64, g database.SyncGroup) error {
	c, err := s.control(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	defer repeat(ctx, s.unlock)()
	s.timeline.Store(timeline)
	if err := errors.Join(s.canConfirm(g), s.checkLog(ctx, c)); err != nil {
		return err
	}
	s.received.forget()
	if err := c.superReadOnly(ctx, false); err != nil {
		return err
	}
	h, err := s.history(ctx, c, false)
	if err != nil {
		return err
	}
	// It waits for no replica yet, because none may follow before the promotion is complete.
	if err := c.run(ctx, template("INSERT INTO murakumo.promotion (timeline, place, host) VALUES (?, ?, ?)").with(timeline, h.Offset, s.Self.String())); err != nil {
		return err
	}
	events, err := s.enableEvents(ctx, c)
	if err := s.admit(ctx, c, timeline, g.Hosts); err != nil {
		return err
	}
	if err := c.waitFor(ctx, g.Acks); err != nil {
		return err
	}
	if err := s.holdWrites(ctx); err != nil {
		return err
	}
	s.serveCopies()
	if events {
		err = errors.Join(err, c.exec(ctx, "SET GLOBAL event_scheduler = ON"))
	}
	s.ofPrimary.Report(err != nil, eventsStopped.With(database.Chore{Alias: s.Alias, Error: err}))
	if err != nil {
		s.Log.Warn("database: scheduled events do not run: enable them, and the event_scheduler", "alias", s.Alias, "error", err, "problem", eventsStopped.Code)
	}
	if err := c.exec(ctx, "SET GLOBAL read_only = 0"); err != nil {
		return err
	}
	if err := s.files.Remove(s.lacksFile()); err != nil { // others copy its data, or follow
		s.ofPrimary.Raise(s.chore(removeLacks, err))
		s.Log.Warn("database: cannot note that the data are complete", "alias", s.Alias, "error", err, "problem", database.Undone.Code)
	}
	return nil
}

// canConfirm returns an error if the server cannot wait for a group.
func (s *Server) canConfirm(g database.SyncGroup) error {
	if s.home.maria && g.Acks > 1 {
		return errors.New("MariaDB can wait for one replica only: set synchronous: 1")
	}
	return nil
}

// waitFor makes commits wait for so many replicas, without a limit of time.
func (c *session) waitFor(ctx context.Context, need int) error {
	if need <= 0 {
		return c.exec(ctx, "SET GLOBAL rpl_semi_sync_source_enabled = 0")
	}
	if err := c.set(ctx, onPrimary); err != nil {
		return err
	}
	if !c.maria {
		if err := c.run(ctx, template("SET GLOBAL rpl_semi_sync_source_wait_for_replica_count = ?").with(need)); err != nil {
			return err
		}
	}
	if status, err := c.semiSync(ctx, "status"); err != nil {
		return err
	} else if status == "OFF" { // it may have given up after a time-out, and does not wait again without this
		return c.exec(ctx, "SET GLOBAL rpl_semi_sync_source_enabled = 0", "SET GLOBAL rpl_semi_sync_source_enabled = 1")
	}
	return c.exec(ctx, "SET GLOBAL rpl_semi_sync_source_enabled = 1")
}

// semiSync returns a status of the side of the primary, "" without the plugin.
func (c *session) semiSync(ctx context.Context, name template) (string, error) {
	_, rows, err := c.query(ctx, "SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_source_"+name+"'")
	if len(rows) == 0 {
		return "", err
	}
	return rows[0][1], err
}

// need returns for how many replicas commits wait. With another setting, or after a time-out, the server can confirm a commit that no replica has.
func (c *session) need(ctx context.Context, has readings) (int, error) {
	status, err := c.semiSync(ctx, "status")
	enabled := has.values[c.either("rpl_semi_sync_master_enabled", "rpl_semi_sync_source_enabled")] == "ON"
	if err != nil || !enabled || status != "ON" || len(has.wrong(onPrimary)) > 0 {
		return 0, err
	}
	if c.maria { // it cannot wait for more
		return 1, nil
	}
	return strconv.Atoi(has.values["rpl_semi_sync_source_wait_for_replica_count"])
}

// waits returns whom commits wait for. confirming are the numbers of the hosts that may confirm them.
func (s *Server) waits(ctx context.Context, c *session, has readings, confirming []uint32) (g database.SyncGroup, err error) {
	if g.Acks, err = c.need(ctx, has); err != nil || g.Acks == 0 {
		return g, err
	}
	g.Hosts = []netip.Addr{s.Self}
	for _, number := range confirming {
		hosts := s.OtherHosts()
		i := slices.IndexFunc(hosts, func(h netip.Addr) bool { return numberOf(h) == number })
		switch {
		case i >= 0:
			g.Hosts = append(g.Hosts, hosts[i])
		case s.Self.Is4(): // it has left the cluster
			g.Hosts = append(g.Hosts, netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, number))))
		default:
			return database.SyncGroup{Acks: -1}, nil
		}
	}
	slices.SortFunc(g.Hosts, netip.Addr.Compare)
	return g, nil
}

// waiting reports whether commits wait for a replica.
func (c *session) waiting(ctx context.Context) (bool, error) {
	n, err := c.semiSync(ctx, "wait_sessions")
	return number(n) > 0, err
}

// confirmTime is how long a new group may take to connect, before commits wait for it.
const confirmTime = 5 * time.Second

// SetSyncGroup changes whom commits wait for.
func (s *Server) SetSyncGroup(ctx context.Context, timeline uint64, g database.SyncGroup) error {
	c, err := s.control(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if err := errors.Join(s.canConfirm(g), s.checkLog(ctx, c)); err != nil {
		return err
	}
	if err := errors.Join(s.noteLogs(ctx, c), s.keepSystem(s.system())); err != nil {
		return err
	}
	if s.settled.Load() == nil { // nobody has promoted this server, or the daemon has restarted
		if err := s.prepare(ctx, c); err != nil {
			return err
		}
	}
	if g.Acks == 0 { // now, because the change of an account by a client can wait for a replica, and the next ones wait for it
		if err := c.waitFor(ctx, 0); err != nil {
			return err
		}
	}
	if err := s.settle(ctx, c); err != nil {
		return err
	}
	if _, rows, err := c.query(ctx, "SELECT host FROM murakumo.promotion ORDER BY timeline DESC LIMIT 1"); err != nil {
		return err
	} else if len(rows) == 0 || rows[0][0] != s.Self.String() { // the data can be those of another cluster, from a backup
		if err := c.run(ctx, template("INSERT INTO murakumo.promotion (timeline, place, host) VALUES (?, 0, ?) ON DUPLICATE KEY UPDATE host = ?").with(timeline, s.Self.String(), s.Self.String())); err != nil {
			return err
		}
	}
	s.timeline.Store(timeline)
	s.serveCopies()
	if err := s.admit(ctx, c, timeline, g.Hosts); err != nil {
		return err
	}
	row, err := c.row(ctx, "SELECT @@global.rpl_semi_sync_source_enabled")
	if err != nil {
		return err
	}
	if g.Acks > 0 && row[0] == "0" { // nobody waits now, so nobody has to wait until the replicas have connected again
		if err := s.awaitGroup(ctx, c, g); err != nil {
			return err
		}
	}
	if err := c.waitFor(ctx, g.Acks); err != nil {
		return err
	}
	has, err := c.readBack(ctx)
	if err != nil {
		return err
	}
	if need, err := c.need(ctx, has); err != nil || need != g.Acks {
		return errors.Join(fmt.Errorf("the number of replicas for which %s waits is %d, and should be %d", s.home.brand(), need, g.Acks), err)
	}
	return nil
}

// awaitGroup waits until enough replicas of a group can confirm commits.
func (s *Server) awaitGroup(ctx context.Context, c *session, g database.SyncGroup) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTime)
	defer cancel()
	return service.Until(ctx, "the replicas connect again to confirm commits", func() (bool, error) {
		n, err := c.confirming(ctx)
		return err == nil && n >= g.Acks, err
	})
}

// confirming returns how many replicas confirm commits.
func (c *session) confirming(ctx context.Context) (int, error) {
	n, err := c.semiSync(ctx, "clients")
	return int(number(n)), err
}

// Stop ends the primary in the planned way. The server goes on, and is read-only: so it can follow the next primary at once. If no
// replica answers, nothing changes: who ends the wait of a commit shows a row that no replica has.
func (s *Server) Stop(ctx context.Context) error {
	c, err := s.control(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	if err := s.TestCommit(ctx); err != nil {
		return fmt.Errorf("no replica confirms commits: %w", err)
	}
	stop := repeat(ctx, func(ctx context.Context) {
		s.endClients(ctx, "AND state NOT LIKE '%commit%' AND state NOT LIKE '%semi-sync%'")
	})
	defer stop()
	events, err := c.note(ctx)
	if err == nil {
		err = c.run(ctx, append(events, statement{template: "SET GLOBAL read_only = 1"})...) // it waits for transactions
	}
	if err == nil {
		err = c.endEvents(ctx)
	}
	if err == nil {
		err = s.TestCommit(ctx) // what was committed before is confirmed, too
	}
	if err == nil {
		err = c.superReadOnly(ctx, true)
	}
	stop()
	if err == nil {
		s.endClients(ctx, "")
	}
	return err
}

// endClients ends the connections of clients, but not of replicas. which is a further condition.
func (s *Server) endClients(ctx context.Context, which template) {
	c, err := s.connect(ctx)
	if err != nil {
		return
	}
	defer c.close()
	_, rows, _ := c.query(ctx, "SELECT id FROM information_schema.processlist WHERE command NOT LIKE 'Binlog Dump%' AND user NOT IN ('system user', 'event_scheduler') "+which)
	for _, row := range rows {
		if _, ours := s.sessions.Load(row[0]); !ours {
			c.kill(ctx, row[0])
		}
	}
}

var _ database.Server = (*Server)(nil)
