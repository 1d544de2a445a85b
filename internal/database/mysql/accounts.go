package mysql

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/database/service"
)

// general is the account with which other hosts copy and fetch data. It follows no promotion.
const general = "murakumo"

// local is the account of the daemon on its own host. It depends neither on the password of root nor on the accounts of the packages.
const local = "murakumo_local"

// privileges is where all accounts have theirs. The table mysql.user is locked while the change of an account waits for a replica.
const privileges = "FROM information_schema.user_privileges WHERE "

// administers finds two privileges of the daemon's own account that a takeover needs. In MySQL, others have replaced SUPER.
func (c *session) administers() template {
	return "grantee = '''" + local + "''@''localhost''' AND is_grantable = 'YES' AND privilege_type IN ('CREATE USER', '" + c.either("SUPER", "SYSTEM_VARIABLES_ADMIN") + "')"
}

// anywhere is an account that can log in from each host.
const anywhere template = "?@'%'"

// forever keeps default_password_lifetime from ending replication some months after the last takeover.
const forever = " PASSWORD EXPIRE NEVER"

// numberOf returns a number for a host: that of its server, and in the names of its accounts. Names of MySQL have no room for
// an IPv6 address.
func numberOf(h netip.Addr) uint32 {
	if h = h.Unmap(); h.Is4() {
		b := h.As4()
		return binary.BigEndian.Uint32(b[:])
	}
	return crc32.ChecksumIEEE(h.AsSlice()) | 1 // 0 is no number of a server
}

// accountOf returns the account with which a host follows a promotion. A replica that heard of another promotion cannot log in,
// and only one of the group has an account to confirm commits.
func accountOf(h netip.Addr, timeline uint64, confirms bool) string {
	return fmt.Sprintf("%s-%d-%08x%s", general, timeline, numberOf(h), choose(confirms, "-confirm", ""))
}

// parseAccount returns what accountOf was given; timeline 0: it is another account.
func parseAccount(name string) (host uint32, timeline uint64, confirms bool) {
	rest, ok := strings.CutPrefix(name, general+"-")
	rest, confirms = strings.CutSuffix(rest, "-confirm")
	if _, err := fmt.Sscanf(rest, "%d-%x", &timeline, &host); !ok || err != nil {
		return 0, 0, false
	}
	return host, timeline, confirms
}

// accounts returns the accounts that follow promotions. One without its privilege was made by a call that did not end.
func (s *Server) accounts(ctx context.Context, c *session) (names []string, err error) {
	_, rows, err := c.query(ctx, "SELECT grantee "+privileges+"privilege_type = 'REPLICATION SLAVE' AND grantee LIKE ?", "'"+general+"-%")
	for _, row := range rows {
		name, _, _ := strings.Cut(row[0], "@")
		names = append(names, strings.Trim(name, "'"))
	}
	return names, err
}

// follower is a connection of another host that receives our log.
type follower struct {
	connection string
	account    string
	host       netip.Addr
	timeline   uint64
	confirms   bool
	current    bool // it has everything
}

func (s *Server) followers(ctx context.Context, c *session) (all []follower, err error) {
	_, rows, err := c.query(ctx, "SELECT id, user, state FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%' AND user LIKE '"+general+"-%'")
	for _, row := range rows {
		f := follower{connection: row[0], account: row[1], current: strings.Contains(row[2], "has sent all binlog")}
		number := uint32(0)
		number, f.timeline, f.confirms = parseAccount(f.account)
		for _, h := range s.OtherHosts() {
			if numberOf(h) == number {
				f.host = h
			}
		}
		all = append(all, f)
	}
	return all, err
}

// admit lets exactly these hosts follow a promotion, and those of a group confirm its commits. A host whose account changes has
// to connect again, and its daemon tells it to: see Look.
func (s *Server) admit(ctx context.Context, c *session, timeline uint64, group []netip.Addr) error {
	s.admitting.Lock()
	defer s.admitting.Unlock()
	var want []string
	for _, h := range s.OtherHosts() {
		want = append(want, accountOf(h, timeline, false))
	}
	for _, h := range group { // also one that was not heard of for a while
		if h != s.Self {
			want = append(slices.DeleteFunc(want, func(name string) bool { return name == accountOf(h, timeline, false) }), accountOf(h, timeline, true))
		}
	}
	have, err := s.accounts(ctx, c)
	if err != nil {
		return err
	}
	var create, drop, rename []any
	for _, name := range want {
		if slices.Contains(have, name) {
			continue
		}
		host, _, _ := parseAccount(name)
		if i := slices.IndexFunc(have, func(old string) bool { h, _, _ := parseAccount(old); return h == host && !slices.Contains(want, old) }); i >= 0 {
			// The server may refuse to create it with a password that it has had already. One that exists was made by a call that did not end.
			drop, rename = append(drop, name), append(rename, have[i], name)
			have = slices.Delete(have, i, i+1)
		} else {
			create = append(create, name)
		}
	}
	for _, name := range have {
		if !slices.Contains(want, name) {
			drop = append(drop, name)
		}
	}
	if len(drop) > 0 {
		if err := c.locally(ctx, ("DROP USER IF EXISTS " + anywhere.times(len(drop))).with(drop...)); err != nil {
			return err
		}
	}
	if len(rename) > 0 {
		if err := c.locally(ctx, ("RENAME USER " + (anywhere + " TO " + anywhere).times(len(rename)/2)).with(rename...)); err != nil {
			return err
		}
	}
	if err := s.create(ctx, c, create); err != nil {
		return err
	}
	return s.disconnect(ctx, c, want) // a replica stays connected without its account
}

// disconnect ends the connections of all followers, except those with some accounts.
func (s *Server) disconnect(ctx context.Context, c *session, except []string) error {
	followers, err := s.followers(ctx, c)
	for _, f := range followers {
		if !slices.Contains(except, f.account) {
			c.kill(ctx, f.connection)
		}
	}
	return err
}

// create makes accounts for replication.
func (s *Server) create(ctx context.Context, c *session, names []any) error {
	if len(names) == 0 {
		return nil
	}
	var values []any
	for _, name := range names {
		values = append(values, name, s.password())
	}
	if err := c.locally(ctx, ("CREATE USER IF NOT EXISTS " + (anywhere + " IDENTIFIED BY ?").times(len(names)) + forever).with(values...),
		("GRANT REPLICATION SLAVE ON *.* TO " + anywhere.times(len(names))).with(names...)); err != nil {
		return fmt.Errorf("admit the other data hosts: %w", err)
	}
	return nil
}

// admitNew lets data hosts follow a primary that did not know them when it was promoted. They may have lost their power together
// with it, or be new.
func (s *Server) admitNew(ctx context.Context, c *session, timeline uint64) error {
	s.admitting.Lock()
	defer s.admitting.Unlock()
	have, err := s.accounts(ctx, c)
	if err != nil {
		return err
	}
	var create []any
	for _, h := range s.OtherHosts() {
		if !slices.Contains(have, accountOf(h, timeline, false)) && !slices.Contains(have, accountOf(h, timeline, true)) {
			create = append(create, accountOf(h, timeline, false))
		}
	}
	return s.create(ctx, c, create)
}

// locally runs statements that are not replicated: they get no place in the history, and wait for no other host.
func (c *session) locally(ctx context.Context, statements ...statement) error {
	if len(statements) == 0 {
		return nil
	}
	c.hold.end()
	if err := c.exec(ctx, "SET SESSION sql_log_bin = 0"); err != nil {
		return err
	}
	if err := c.run(ctx, statements...); err != nil {
		return err // the connection is not used again
	}
	return c.exec(ctx, "SET SESSION sql_log_bin = 1")
}

// settle makes what each host needs for itself: the table of promotions, the general account, and that of this daemon. Somebody may have
// deleted the accounts, or restored those of another server.
func (s *Server) settle(ctx context.Context, c *session) error {
	key := s.Keys()[0]
	if k := s.settled.Load(); k != nil && *k == key {
		if row, err := c.row(ctx, "SELECT count(*) "+privileges+"grantee = ? AND privilege_type = 'REPLICATION SLAVE' OR "+c.administers(), "'"+general+"'@'%'"); err != nil || row[0] == "3" {
			return err
		}
	}
	if err := c.locally(ctx,
		template("CREATE DATABASE IF NOT EXISTS murakumo").with(),
		createPromotions.with(),
		("CREATE USER IF NOT EXISTS "+anywhere+" IDENTIFIED BY ?"+forever).with(general, replicationPassword(key)),
		("GRANT REPLICATION SLAVE" + c.either("", ", BACKUP_ADMIN") + " ON *.* TO " + anywhere).with(general),
		template("CREATE USER IF NOT EXISTS ?@localhost IDENTIFIED BY ?"+forever).with(local, localPassword(key)),
		template("GRANT ALL PRIVILEGES ON *.* TO ?@localhost WITH GRANT OPTION").with(local),
	); err != nil {
		return fmt.Errorf("prepare %s for other hosts: %w", s.home.brand(), err)
	}
	followers, err := s.accounts(ctx, c)
	if err != nil {
		return err
	}
	var alter []statement
	for _, name := range append(followers, general, local) {
		host, password := "%", replicationPassword(key)
		if name == local {
			host, password = "localhost", localPassword(key)
		}
		// It may belong to an earlier key. The server may refuse a password that the account has already.
		if now, err := s.dialHere(ctx, door{name, password, s.home.owner}); err == nil {
			now.close()
		} else {
			alter = append(alter, template("ALTER USER ?@? IDENTIFIED BY ?"+forever).with(name, host, password))
		}
	}
	if err := c.locally(ctx, alter...); err != nil {
		return fmt.Errorf("renew the passwords of the daemon and of replicas: %w", err)
	}
	s.settled.Store(&key)
	return nil
}

// isLockedOut reports whether somebody has changed the password of the general account. It logs in once a minute.
func (s *Server) isLockedOut(ctx context.Context) bool {
	if time.Since(s.loggedIn) < time.Minute {
		return false
	}
	s.loggedIn = time.Now()
	c, err := s.dialHere(ctx, door{general, s.password(), s.home.owner})
	if err == nil {
		c.close()
	}
	if !isRefused(err) {
		return false
	}
	if c, err = s.connect(ctx); err != nil {
		return false
	}
	defer c.close()
	row, err := c.row(ctx, "SELECT count(*) FROM mysql.user WHERE user IN ('', '"+general+"') AND host <> '%'") // the server takes such an account for the general one here
	return err == nil && row[0] == "0"
}

// renew makes the accounts of a replica follow the key of the cluster. When the earlier key is gone, nothing else may let this daemon in.
func (s *Server) renew() {
	if !s.noting.TryLock() {
		return
	}
	s.background.Go(func() {
		defer s.noting.Unlock()
		ctx, cancel := context.WithTimeout(s.ctx, service.ConnectTime)
		defer cancel()
		c, err := s.connect(ctx)
		if err != nil {
			return // the next look repeats it
		}
		defer c.close()
		if row, err := c.row(ctx, "SELECT get_lock('murakumo', 0), @@global.read_only"); err != nil || row[0] != "1" || row[1] == "0" || row[1] == "OFF" {
			return // another call goes first, see control
		}
		defer c.superReadOnly(s.ctx, true)
		if err = c.superReadOnly(ctx, false); err == nil {
			err = s.settle(ctx, c)
		}
		if err != nil {
			s.Log.Debug("database: cannot renew the passwords of the daemon", "alias", s.Alias, "error", err)
		}
	})
}
