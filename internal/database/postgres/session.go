package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/database/service"
)

// session is a connection to the server of this host, as its superuser. It knows SQL and the commands of replication.
type session struct {
	conn   *pgconn.PgConn
	server int // its process
	// warned reports that the server has sent a warning. It does so only if client_min_messages is changed.
	warned bool
}

// needed are the settings that the daemon needs for its own statements. An administrator can have chosen others for all sessions.
var needed = map[string]string{
	"application_name": "murakumo", "replication": "database", "client_min_messages": "error",
	"default_transaction_read_only": "off", "default_transaction_isolation": "read committed", // a replica refuses serializable
	"statement_timeout": "0", "lock_timeout": "0",
}

// connect connects through the Unix socket, where the server knows the owner of the data folder (peer): as the superuser with the same name,
// which each server has at first, or as the daemon's own one.
func (s *Server) connect(ctx context.Context) (*session, error) {
	return s.connectTo(ctx, "postgres", needed)
}

// connectTo connects to one of the databases of the server, with these settings.
func (s *Server) connectTo(ctx context.Context, database string, settings map[string]string) (*session, error) {
	p, running := s.postmaster()
	if !running {
		return nil, errStopped
	}
	ctx, cancel := context.WithTimeout(ctx, service.ConnectTime)
	defer cancel()
	names := []string{s.files.Owner.Name, localRole}
	own := s.byOwnRole.Load()
	if own {
		slices.Reverse(names)
	}
	c, err := s.login(ctx, p, names[0], database, settings)
	if err == nil || isRecovering(err) || ctx.Err() != nil {
		return c, err
	}
	c, err2 := s.login(ctx, p, names[1], database, settings)
	if err2 == nil {
		s.byOwnRole.Store(!own) // the server logs each attempt that it refuses
		return c, nil
	}
	if own {
		err = err2 // about the role that people know
	}
	return nil, err
}

func (s *Server) login(ctx context.Context, p postmaster, name, database string, settings map[string]string) (*session, error) {
	// ParseConfig also reads the environment and files of the user, so everything is set here.
	cfg, err := pgconn.ParseConfig("host=/nowhere port=5432 user=nobody sslmode=disable passfile=/dev/null connect_timeout=0 target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	cfg.User, cfg.Password, cfg.Database, cfg.RuntimeParams = name, "", database, maps.Clone(settings)
	cfg.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.files.Owner.Dial(ctx, p.socket())
	}
	c := &session{server: p.pid}
	cfg.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { c.warned = true }
	c.conn, err = pgconn.ConnectConfig(ctx, cfg)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		err = refused // the rest names the socket above
	}
	if err == nil && c.conn.ParameterStatus("is_superuser") != "on" {
		c.close()
		err = errors.New("this role is no superuser")
	}
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL at %s as %s: %w", p.socket(), name, err)
	}
	return c, nil
}

// isRecovering reports whether a server refused a connection because it still reads its log, or shuts down.
func isRecovering(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refused.Code == "57P03" // cannot_connect_now
}

func (c *session) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.conn.Close(ctx)
}

// row runs one or more statements and returns the row of the last one, nil if it has none.
func (c *session) row(ctx context.Context, sql string) ([]string, error) {
	results, err := c.conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		if pg, ok := errors.AsType[*pgconn.PgError](err); ok {
			return nil, errors.New(pg.Message)
		}
		return nil, err
	}
	if len(results) == 0 || len(results[len(results)-1].Rows) == 0 {
		return nil, nil
	}
	var row []string
	for _, v := range results[len(results)-1].Rows[0] {
		row = append(row, string(v))
	}
	return row, nil
}

// until repeats a query until it returns true.
func (c *session) until(ctx context.Context, what, sql string) error {
	return service.Until(ctx, what, func() (bool, error) {
		row, err := c.row(ctx, sql)
		return len(row) > 0 && row[0] == "true", err
	})
}

// quote returns a text as a literal of SQL, and of the configuration file.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
