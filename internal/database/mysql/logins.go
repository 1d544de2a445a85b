package mysql

import (
	"context"
	"errors"

	"github.com/go-sql-driver/mysql"

	"murakumo/internal/database"
)

// This file tests whether the server accepts a new session.

var _ database.LoginTester = (*Server)(nil)

var errNoAccount = errors.New("no account of the daemon is known to work")

// TestLogin is part of [database.LoginTester]. It uses the Unix socket, so no failure counts towards
// max_connect_errors of a host.
func (s *Server) TestLogin(ctx context.Context) (isLogged bool, err error) {
	return s.connector.testLogin(ctx)
}

// testLogin uses only the account of the latest login, and only until the server denies it: each
// denial delays later logins, see login.
func (cn *connector) testLogin(ctx context.Context) (isLogged bool, err error) {
	login := cn.lastLogin.Load()
	if login == nil {
		return false, errNoAccount
	}
	defer cn.beginLogin()()
	c, err := cn.dialLocal(ctx, *login)
	if isRefused(err) {
		cn.lastLogin.CompareAndSwap(login, nil)
	}
	if err != nil {
		return true, asRefusal(err)
	}
	defer c.close()
	cn.register(ctx, c, *login)
	if c.maria {
		return false, nil
	}
	deprecated, _ := c.value(ctx, hasDeprecatedPlugin)
	isLogged = deprecated != "0"
	offline, err := c.value(ctx, "SELECT @@global.offline_mode")
	if err == nil && !isOff(offline) {
		return isLogged, database.Refusal{Words: "offline_mode is ON, so only administrators get in"}
	}
	return isLogged, err
}

// hasDeprecatedPlugin asks about the account of the session. MySQL can log a warning for each login of such an account.
const hasDeprecatedPlugin template = `SELECT count(*) FROM mysql.user
 WHERE concat(user, '@', host) = current_user() AND plugin IN ('mysql_native_password', 'sha256_password')`

// sharedRefusals are the errors of a login that spare no account: the server has no memory or no
// thread for the session. Others can be about one account, or about load.
var sharedRefusals = []uint16{1037, 1041, 1135}

// asRefusal returns the error of a login as a [database.Refusal] if all clients get it.
func asRefusal(err error) error {
	if refused, ok := errors.AsType[*mysql.MySQLError](err); ok && isError(err, sharedRefusals...) {
		return database.Refusal{Words: refused.Error()}
	}
	return err
}
