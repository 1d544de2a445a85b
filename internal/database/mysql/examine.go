package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// Ready returns why this server cannot replicate safely as it runs now, nil if it can. Nothing is changed, because a
// restart is for the operator to choose.
func (s *Server) Ready(ctx context.Context) error {
	if _, running := s.process(); !running {
		return nil // it starts with the settings that it needs
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	row, err := c.row(ctx, "SELECT @@global.log_bin, @@global.skip_networking, @@global.bind_address")
	if err != nil {
		return err
	}
	has, err := c.readBack(ctx)
	if err != nil {
		return err
	}
	var change []string
	if row[0] != "1" {
		change = append(change, "log_bin = log")
	}
	for _, r := range has.wrong(byRestart) {
		change = append(change, r.String())
	}
	if row[1] != "0" {
		change = append(change, "skip_networking = 0")
	}
	if !isOpen(row[2]) {
		change = append(change, "bind_address = *")
	}
	if c.maria {
		if _, rows, err := c.query(ctx, "SHOW GLOBAL VARIABLES LIKE 'wsrep_on'"); err == nil && len(rows) > 0 && rows[0][1] == "ON" {
			return fmt.Errorf("this server belongs to a Galera cluster, which replicates by itself: set wsrep_on = OFF in its configuration and restart it, or use an alias without a database")
		}
	}
	if len(change) > 0 {
		without := ""
		for _, name := range []string{"disable_log_bin", "skip_log_bin"} { // one of them in a later file would count
			if x := s.home.setting(name, ""); x.File != "" {
				without += fmt.Sprintf("take %s out of %s, ", name, x.File)
			}
		}
		return fmt.Errorf("this server cannot replicate safely as it runs: %swrite %s under [mysqld] into a file in %s, restart %s, and run this command again",
			without, strings.Join(change, ", "), filepath.Dir(s.home.options), s.home.brand())
	}
	filters, err := s.filters(ctx, c)
	if err != nil || len(filters) == 0 {
		return err
	}
	return fmt.Errorf("replicas would lack rows that were confirmed: take %s out of the configuration, restart %s, and run this command again",
		listOf(filters), s.home.brand())
}

// isOpen reports whether a server with this bind_address listens at all addresses. Clients use the virtual IP, which comes and goes.
func isOpen(address string) bool { return slices.Contains([]string{"", "*", "0.0.0.0", "::"}, address) }

// Examine looks at the settings and the disks of a running server.
func (s *Server) Examine(ctx context.Context) (x database.Examination, err error) {
	c, err := s.connect(ctx)
	if err != nil {
		return x, err
	}
	defer c.close()
	row, err := c.row(ctx, "SELECT version(), @@global.max_allowed_packet, @@global.log_bin_basename, @@global.event_scheduler")
	if err != nil {
		return x, err
	}
	writable, err := c.writable(ctx)
	if err != nil {
		return x, err
	}
	version, _, _ := strings.Cut(row[0], "-")
	x = database.Examination{Version: version, Primary: writable, Repairable: true, Durable: true, Limits: map[string]int{"max_allowed_packet": int(number(row[1]))}}
	if x.Mistake, err = s.refusal(ctx, c); err != nil {
		return x, err
	}
	has, err := c.readBack(ctx)
	if err != nil {
		return x, err
	}
	x.Mistake = cmp.Or(x.Mistake, s.home.closed(), s.unkept(has, byRestart, atOnce), s.ownWrites(ctx, c))
	x.Overridden = s.overridden(!writable || row[3] == "ON")
	if x.Settings, err = s.compared(ctx, c); err != nil {
		return x, err
	}
	if x.Crowded, err = s.crowding(ctx, c); err != nil {
		return x, err
	}
	if writable && !s.hold.held.Load() { // what reads the table of locks may be missing: see prepare
		x.Locked, _ = c.locked(ctx, lockedFor)
	}
	x.Free, x.Size = datadir.Space(s.DataDir, filepath.Dir(row[2]))
	x.Earlier = s.files.Earlier()
	_ = s.home.owner.Do(func() error { // the server has named this path
		x.Earlier = append(x.Earlier, (&datadir.Dir{Path: row[2]}).Earlier()...)
		return nil
	})
	short, cancel := context.WithTimeout(ctx, time.Second) // MariaDB does not answer while commits wait, which is reported anyway
	defer cancel()
	unsafe, err := s.unsafe(short, c, has, writable)
	if x.AddUnsafe(unsafe...); short.Err() != nil {
		return x, nil
	}
	return x, err
}

// ownWrites returns the transactions of a replica that its primary lacks, and what to do. It returns "" if there are none, or if the
// primary does not answer: Reach reports that.
func (s *Server) ownWrites(ctx context.Context, c *session) string {
	r, err := c.replication(ctx)
	primary, err2 := netip.ParseAddr(r["Source_Host"])
	if _, promotion, _ := parseAccount(r["Source_User"]); err != nil || err2 != nil || promotion == 0 {
		return ""
	}
	extra, err := c.lacking(ctx, func() (string, error) {
		short, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		there, err := s.dialThere(short, primary, r["Source_Port"], s.password())
		if err != nil {
			return "", err
		}
		defer there.close()
		if !c.maria {
			return there.setOfMySQL(short, true)
		}
		return there.value(short, "SELECT @@global.gtid_binlog_state")
	})
	if err != nil || extra == "" {
		return ""
	}
	return c.errant(ctx, primary, extra).Error()
}

// crowding returns how many connections are in use, and by whom most of them, if new clients are refused. This connection is the one that is left for
// administrators then.
func (s *Server) crowding(ctx context.Context, c *session) (string, error) {
	used, err := c.value(ctx, "SHOW GLOBAL STATUS LIKE 'Threads_connected'")
	limit, err2 := c.value(ctx, "SELECT @@global.max_connections")
	n, most := number(used), number(limit)
	if err := errors.Join(err, err2); err != nil || n <= most {
		return "", err
	}
	_, rows, err := c.query(ctx, "SELECT id, host FROM information_schema.processlist WHERE user NOT IN ('system user', 'event_scheduler')")
	var hosts []string
	for _, row := range rows {
		if _, ours := s.sessions.Load(row[0]); !ours {
			hosts = append(hosts, row[1])
		}
	}
	return fmt.Sprintf("%d of %d connections are in use, %s", n-1, most, mostFrom(hosts)), err
}

// mostFrom returns which host has most of these connections, and how many. The server writes the port after the address, and none for its own host.
func mostFrom(connections []string) string {
	count, most := map[string]int{}, ""
	for _, host := range connections {
		if i := strings.LastIndex(host, ":"); i >= 0 {
			host = host[:i]
		} else {
			host = "the host itself"
		}
		if count[host]++; count[host] > count[most] {
			most = host
		}
	}
	return fmt.Sprintf("%d of them from %s", count[most], most)
}
