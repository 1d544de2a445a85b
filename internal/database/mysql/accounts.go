package mysql

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"murakumo/internal/database/service"
)

// accounts creates the daemon's accounts in the server. None of its statements is replicated.
type accounts struct {
	opts      *Options
	install   *installation
	tasks     *tasks
	connector *connector
	writer    *backgroundWriter

	mu sync.Mutex // held while replica accounts are compared and changed
	// baseKey is the cluster key with which ensureBase last succeeded. nil: the base accounts and
	// the promotion table may not exist.
	baseKey atomic.Pointer[string]
	// lastLoginCheck is when isLockedOut last logged in. Only the reconciler uses it.
	lastLoginCheck time.Time
	// joiningSince is since when each host has been in Status.Joining. Only the reconciler uses it.
	joiningSince map[netip.Addr]time.Time
}

// fromPrivileges selects from the privileges of all accounts. The table mysql.user is locked while
// an account change waits for a replica.
const fromPrivileges = "FROM information_schema.user_privileges WHERE "

// adminPrivileges returns a condition that matches two privileges of daemonAccount that a takeover
// needs. MySQL has replaced SUPER by finer privileges.
func (c *session) adminPrivileges() template {
	return "grantee = '''" + daemonAccount + "''@''localhost''' AND is_grantable = 'YES' " +
		"AND privilege_type IN ('CREATE USER', '" + c.either("SUPER", "SYSTEM_VARIABLES_ADMIN") + "')"
}

// anyHostAccount is an account that can log in from any host.
const anyHostAccount template = "?@'%'"

// neverExpires keeps default_password_lifetime from ending replication some months after the last
// takeover.
const neverExpires = " PASSWORD EXPIRE NEVER"

// ensureBase creates what each host needs for itself: the promotion table, sharedAccount and
// daemonAccount. An administrator may have deleted the accounts, or restored another server's
// accounts.
func (a *accounts) ensureBase(ctx context.Context, c *session) error {
	key := a.opts.Keys()[0]
	if k := a.baseKey.Load(); k != nil && *k == key {
		count := "SELECT count(*) " + fromPrivileges + "grantee = ? AND privilege_type = 'REPLICATION SLAVE' OR " +
			c.adminPrivileges()
		if row, err := c.row(ctx, count, "'"+sharedAccount+"'@'%'"); err != nil || row[0] == "3" {
			return err
		}
	}
	if err := c.runUnlogged(ctx,
		createSchema.with(),
		createPromotionTable.with(),
		("CREATE USER IF NOT EXISTS "+anyHostAccount+" IDENTIFIED BY ?"+neverExpires).with(sharedAccount, replicationPassword(key)),
		("GRANT REPLICATION SLAVE" + c.either("", ", BACKUP_ADMIN, SELECT") + " ON *.* TO " + anyHostAccount).with(sharedAccount),
		template("CREATE USER IF NOT EXISTS ?@localhost IDENTIFIED BY ?"+neverExpires).with(daemonAccount, localPassword(key)),
		template("GRANT ALL PRIVILEGES ON *.* TO ?@localhost WITH GRANT OPTION").with(daemonAccount),
	); err != nil {
		return fmt.Errorf("prepare %s for other hosts: %w", a.install.productName(), err)
	}
	if err := a.renewPasswords(ctx, c, key); err != nil {
		return err
	}
	a.baseKey.Store(&key)
	return nil
}

// renewPasswords gives each account that cannot log in with it the password of key.
func (a *accounts) renewPasswords(ctx context.Context, c *session, key string) error {
	replicas, err := a.listReplicaAccounts(ctx, c)
	if err != nil {
		return err
	}
	var alter []statement
	for _, name := range append(replicas, sharedAccount, daemonAccount) {
		host, password := "%", replicationPassword(key)
		if name == daemonAccount {
			host, password = "localhost", localPassword(key)
		}
		// Try first, because the server may refuse to set a password that the account has already.
		login := credentials{name: name, password: password, as: a.install.owner}
		if now, err := a.connector.dialLocal(ctx, login); err == nil {
			now.close()
		} else {
			const setPassword template = "ALTER USER ?@? IDENTIFIED BY ?" + neverExpires
			alter = append(alter, setPassword.with(name, host, password))
		}
	}
	if err := c.runUnlogged(ctx, alter...); err != nil {
		return fmt.Errorf("renew the passwords of the daemon and of replicas: %w", err)
	}
	return nil
}

// invalidatePasswords makes the next ensureBase check and renew all passwords.
func (a *accounts) invalidatePasswords() { a.baseKey.Store(new(string)) }

// forgetBase records that the base accounts and the promotion table may not exist.
func (a *accounts) forgetBase() { a.baseKey.Store(nil) }

// isLockedOut reports whether the password of sharedAccount was changed. It logs in at most once a
// minute.
func (a *accounts) isLockedOut(ctx context.Context) bool {
	if time.Since(a.lastLoginCheck) < time.Minute {
		return false
	}
	a.lastLoginCheck = time.Now()
	c, err := a.connector.dialLocal(ctx, a.connector.sharedLogin())
	if err == nil {
		c.close()
	}
	if !isRefused(err) {
		return false
	}
	c, err = a.connector.connect(ctx)
	if err != nil {
		return false
	}
	defer c.close()
	// For a local login, the server prefers such an account to sharedAccount.
	row, err := c.row(ctx, "SELECT count(*) FROM mysql.user WHERE user IN ('', '"+sharedAccount+"') AND host <> '%'")
	return err == nil && row[0] == "0"
}

// renewInBackground updates the accounts of a replica to the current cluster key. Once the earlier
// key is gone, the daemon may have no other way to log in.
func (a *accounts) renewInBackground() {
	if !a.writer.busy.TryLock() {
		return
	}
	a.tasks.group.Go(func() {
		defer a.writer.busy.Unlock()
		ctx, cancel := context.WithTimeout(a.tasks.ctx, service.ConnectTimeout)
		defer cancel()
		c, err := a.connector.connect(ctx)
		if err != nil {
			return // the next reconcile retries
		}
		defer c.close()
		row, err := c.row(ctx, "SELECT get_lock('murakumo', 0), @@global.read_only")
		if err != nil || row[0] != "1" || isOff(row[1]) {
			return // another call goes first, see connectExclusive
		}
		defer c.setSuperReadOnly(a.tasks.ctx, true)
		err = c.setSuperReadOnly(ctx, false)
		if err == nil {
			err = a.ensureBase(ctx, c)
		}
		if err != nil {
			a.opts.Log.Debug("database: cannot renew the passwords of the daemon", "alias", a.opts.Alias, "error", err)
		}
	})
}
