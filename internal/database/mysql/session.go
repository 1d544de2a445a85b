package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/go-sql-driver/mysql"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
)

// session is a connection to the server of this host, as one of its administrators.
type session struct {
	id    string // of the connection
	door  door
	db    *sql.DB
	conn  *sql.Conn // a pool would lose the settings of the session
	maria bool
	owner datadir.Owner // reads the files that the server names
	// rebuild is what to do to copy the data again.
	rebuild string
	// closed is called at the end.
	closed func()
	// hold has to end before this session changes something for its own host.
	hold *hold
	own  *ownStatement
}

var errStopped = errors.New("the server does not run")

// door is an account with which the daemon can log in.
type door struct {
	name     string
	password secret
	as       datadir.Owner // whose process connects
}

// connect connects through the Unix socket, with the daemon's own account, as root, or as the user that the server runs as. When clients have all connections,
// one is left for an administrator, and refused clients use it for a moment. The daemon needs it then: when a replica is lost,
// clients wait until the server was told to go on without it.
func (s *Server) connect(ctx context.Context) (*session, error) {
	ctx, cancel := context.WithTimeout(ctx, service.ConnectTime)
	defer cancel()
	for {
		c, err := s.login(ctx)
		if !isError(err, tooManyConnections) {
			return c, err
		}
		s.crowded.Store(true)
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(time.Millisecond):
		}
	}
}

// control connects to change what the server does. When it returns, no statement of an earlier call can take effect any more: the
// server goes on with one whose caller has given up. Each such connection holds a lock until the server has ended it.
func (s *Server) control(ctx context.Context) (*session, error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(ctx, service.ConnectTime)
	defer cancel()
	if err := service.Until(waiting, "an earlier statement ends", func() (bool, error) {
		row, err := c.row(ctx, "SELECT get_lock('murakumo', 0), coalesce(is_used_lock('murakumo'), 0)")
		if err != nil || row[0] == "1" {
			return err == nil, err
		}
		c.kill(ctx, row[1])
		return false, nil
	}); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// denial is what a server answered that let none of the accounts log in.
type denial struct {
	run string // of the server
	err error
}

// LogInAgain makes the next login try all accounts. Somebody may have changed them.
func (s *Server) LogInAgain() { s.logsIn.Store(true) }

// login tries one account after the other. Each failure counts against an account: the plugin connection_control then delays the logins of people with
// the same account, such as root. So after a refusal, that of root waits until somebody runs --adopt or restarts the server. Before the data are chosen,
// when the daemon has no account of its own, the others wait, too.
func (s *Server) login(ctx context.Context) (*session, error) {
	if _, running := s.process(); !running {
		return nil, errStopped
	}
	doors := []door{{name: "root"}, {name: s.home.owner.Name, as: s.home.owner}}
	chosen := datadir.Exists(s.systemFile()) || s.files.Is(datadir.Copying)
	last, again := s.denied.Load(), s.logsIn.Swap(false)
	if last != nil && last.run != s.run() {
		last = nil
	}
	if last != nil && !again {
		if !chosen {
			return nil, last.err
		}
		doors = doors[1:]
	}
	if datadir.Exists(s.systemFile()) || s.isRestored() { // see settle
		for i, key := range s.Keys() { // while the key is replaced, the account can have the password of an earlier one
			doors = slices.Insert(doors, i, s.localDoor(key))
		}
	}
	var refused error // that of the best account
	for _, d := range doors {
		c, err := s.dialHere(ctx, d)
		if err == nil {
			if row, err := c.row(ctx, "SELECT connection_id()"); err == nil && c.exec(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ WRITE") == nil {
				c.id, c.door = row[0], d
				s.sessions.Store(c.id, true)
				c.closed = func() { s.sessions.Delete(c.id) }
			}
			s.denied.Store(nil)
			return c, nil
		}
		if last != nil && !chosen && ctx.Err() != nil { // the server delays the login already
			return nil, last.err
		}
		if !isRefused(err) {
			return nil, fmt.Errorf("connect to %s at %s: %w", s.home.brand(), s.home.socket, err)
		}
		refused = cmp.Or(refused, err)
	}
	err := fmt.Errorf("%s does not let this daemon log in: %w %s", s.home.brand(), refused, s.remedy())
	s.denied.Store(&denial{s.run(), err})
	return nil, err
}

// remedy returns what lets the daemon log in again. The password of root stays as it is.
func (s *Server) remedy() string {
	user := s.home.owner.Name + "@localhost"
	return advice(s.home.maria, choose(s.home.maria,
		"CREATE OR REPLACE USER "+user+" IDENTIFIED VIA unix_socket",
		"INSTALL PLUGIN auth_socket SONAME 'auth_socket.so'; CREATE USER "+user+" IDENTIFIED WITH auth_socket")+"; GRANT ALL ON *.* TO "+user+" WITH GRANT OPTION")
}

// advice returns what an administrator should do about an account. On a replica, a statement in the binary log would be a transaction that no other
// host has.
func advice(maria bool, statements string) string {
	if !maria {
		statements = "SET GLOBAL super_read_only = 0; " + statements + "; SET GLOBAL super_read_only = @@global.read_only"
	}
	return "(as an administrator, run there: SET SESSION sql_log_bin = 0; " + statements + ")"
}

// localDoor returns the daemon's own account.
func (s *Server) localDoor(key string) door { return door{local, localPassword(key), s.home.owner} }

// dialHere logs in through the Unix socket.
func (s *Server) dialHere(ctx context.Context, d door) (*session, error) {
	return s.dial(ctx, "unix", s.home.socket, d.name, d.password, func(ctx context.Context, _, path string) (net.Conn, error) {
		conn, err := d.as.Dial(ctx, path)
		if err != nil {
			return nil, err
		}
		if err := s.expectServer(conn.(*net.UnixConn)); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	})
}

// expectServer returns an error unless the owner of the data listens at a socket, or systemd for the server. The socket can be in /tmp, or be a link:
// no other program gets a password, or a connection of root.
func (s *Server) expectServer(conn *net.UnixConn) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var peer *syscall.Ucred
	if failed := raw.Control(func(fd uintptr) {
		peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	}); failed != nil || err != nil {
		return errors.Join(failed, err)
	}
	if isSystemd := peer.Pid == 1 && peer.Uid == 0; int(peer.Uid) != s.home.owner.UID && !isSystemd {
		return fmt.Errorf("a program of the user %d listens there, not of %s: delete the socket, and restart %s", peer.Uid, s.home.owner.Name, s.home.brand())
	}
	return nil
}

func (s *Server) dial(ctx context.Context, network, addr, user string, password secret, dial func(ctx context.Context, network, addr string) (net.Conn, error)) (*session, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd, cfg.DialFunc, cfg.Logger = network, addr, user, string(password), dial, &mysql.NopLogger{}
	if network == "tcp" {
		cfg.TLSConfig = "preferred"
	}
	// What the configuration sets for clients must neither keep the daemon from committing, nor change what its statements mean. Roles only add
	// privileges in these servers, and each statement names its schema.
	cfg.Params = map[string]string{
		"autocommit": "1", "completion_type": "0", "sql_safe_updates": "0", "sql_big_selects": "1", "sql_select_limit": "DEFAULT",
		"sql_mode": "'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'", "lc_messages": "'en_US'", choose(s.home.maria, "max_statement_time", "max_execution_time"): "0",
	}
	cfg.InterpolateParams = true // statements about accounts and replication cannot be prepared with parameters
	if err := cfg.Apply(mysql.Charset("utf8mb4", "utf8mb4_general_ci")); err != nil {
		return nil, err
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	conn, err := db.Conn(ctx)
	if err != nil {
		db.Close()
		return nil, err
	}
	return &session{db: db, conn: conn, maria: s.home.maria, owner: s.home.owner, rebuild: s.RebuildAdvice(), hold: &s.hold, own: &s.own}, nil
}

// Reach returns why this host could not follow another one if that became the primary, nil if it could.
func (s *Server) Reach(ctx context.Context, there database.Source) (err error) {
	for _, key := range s.Keys() { // while the key is replaced, the other server can have another one
		if _, err = s.logInThere(ctx, there, replicationPassword(key)); !isRefused(err) {
			break
		}
	}
	if isError(err, tooManyConnections) || isError(err, loginAborted) && !there.Writable { // clients have them for a moment; see greeting
		return nil
	}
	return err
}

// dialThere logs in on another host with the account that all others have there.
func (s *Server) dialThere(ctx context.Context, host netip.Addr, port string, password secret) (*session, error) {
	return s.dial(ctx, "tcp", net.JoinHostPort(host.String(), port), general, password, (&net.Dialer{}).DialContext)
}

// logInThere tries that, and returns the version of the server.
func (s *Server) logInThere(ctx context.Context, there database.Source, password secret) (version string, err error) {
	c, err := s.dialThere(ctx, there.Host, parseConnect(there.ConnInfo).port, password)
	if err != nil {
		return "", err
	}
	defer c.close()
	return c.value(ctx, "SELECT version()")
}

// Numbers of errors.
const (
	tooManyConnections = 1040
	accessDenied       = 1045
	databaseDenied     = 1044
	tableDenied        = 1142
	statementDenied    = 1227
	noPassword         = 1698
	noDatabase         = 1049
	syntaxError        = 1064
	noTable            = 1146
	loginAborted       = 1184 // init_connect has failed
	noBinaryLog        = 1381
	accountFailed      = 1396
	relayLogError      = 1594  // the log of what a replica has received cannot be read
	relayLogError8     = 13121 // the same in MySQL 8
	outOfOrder         = 1950  // MariaDB: a replica has this transaction already
	donorError         = 3862
	cannotRestart      = 3707 // MySQL: nobody starts the server again after it has cloned another one
)

func isError(err error, numbers ...uint16) bool {
	my, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && slices.Contains(numbers, my.Number)
}

// isRefused reports whether a server works, but does not let an account log in. The numbers are those of a missing plugin, an expired
// password and a locked account.
func isRefused(err error) bool {
	return isError(err, accessDenied, noPassword, 1524, 1820, 1862, 3118, 4151)
}

func choose[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

func (c *session) close() {
	if c.closed != nil {
		c.closed()
	}
	_ = c.conn.Close()
	_ = c.db.Close()
}

// explain adds what to do to an error of the daemon's account, if somebody has taken privileges from it.
func (c *session) explain(err error) error {
	if c.door.name == local && isError(err, databaseDenied, tableDenied, statementDenied) {
		return fmt.Errorf("%w %s", err, c.restore())
	}
	return err
}

// restore returns what gives the daemon's account its privileges again.
func (c *session) restore() string {
	return advice(c.maria, "GRANT ALL ON *.* TO "+local+"@localhost WITH GRANT OPTION")
}
