package postgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/database/service"
	"murakumo/internal/lib/pglogin"
)

// localConnector opens superuser sessions on this host's server.
type localConnector struct {
	data    *dataDir
	process *serverProcess

	// prefersLocalRole reports that the daemon logs in as localRole first, because the server has
	// refused the owner of the data directory.
	prefersLocalRole atomic.Bool
	// standsIn reports that new sessions use templateDatabase, because the server lacks usualDatabase.
	standsIn atomic.Bool
}

// connect connects through the Unix socket, where peer authentication identifies the owner of the
// data directory. It logs in as the superuser with the owner's name, which every new server has, or
// as localRole.
func (lc *localConnector) connect(ctx context.Context) (*session, error) {
	return lc.connectFor(ctx, forControl)
}

// withSession calls do with a new session, and closes it. That also releases the settings lock.
func (lc *localConnector) withSession(ctx context.Context, do func(*session) error) error {
	c, err := lc.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	return do(c)
}

// refusal returns the words with which a server that shuts down refuses a new connection, or "".
func (lc *localConnector) refusal(ctx context.Context) string {
	err := lc.withSession(ctx, func(*session) error { return nil })
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && isRecovering(err) {
		return refused.Error()
	}
	return ""
}

// connectTo connects to one of the databases of the server.
func (lc *localConnector) connectTo(ctx context.Context, database string, use purpose) (*session, error) {
	p, running := lc.process.postmaster()
	if !running {
		return nil, errStopped
	}
	ctx, cancel := context.WithTimeout(ctx, service.ConnectTimeout)
	defer cancel()
	names := []string{lc.data.Owner.Name, localRole}
	own := lc.prefersLocalRole.Load()
	if own {
		slices.Reverse(names)
	}
	c, err := lc.login(ctx, p, names[0], database, use)
	if err == nil || isRecovering(err) || lacksDatabase(err) || ctx.Err() != nil {
		return c, err
	}
	c, err2 := lc.login(ctx, p, names[1], database, use)
	if err2 == nil {
		lc.prefersLocalRole.Store(!own) // the server logs each attempt that it refuses
		return c, nil
	}
	if own || lacksDatabase(err2) {
		err = err2 // report the error of the role that operators know, or of the role that is admitted
	}
	return nil, err
}

func (lc *localConnector) login(ctx context.Context, p postmaster, name, database string, use purpose) (*session, error) {
	// ParseConfig also reads the environment and the user's files, so everything is set here.
	cfg, err := pgconn.ParseConfig("host=/nowhere port=5432 user=nobody sslmode=disable passfile=/dev/null connect_timeout=0 target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	cfg.User = name
	cfg.Password = ""
	cfg.Database = database
	cfg.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return lc.data.Owner.Dial(ctx, p.socket())
	}
	c, err := open(ctx, cfg, use)
	err = pglogin.Cause(err)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		err = refused
	} else if failed, ok := errors.AsType[*net.OpError](err); ok && isDialFailure(failed) {
		err = failed
	} else if isForkFailure(err) {
		err = errNoProcess
	}
	if err == nil && !c.isSuperuser() {
		c.close()
		err = errors.New("this role is no superuser")
	}
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL at %s as %s: %w", p.socket(), name, err)
	}
	c.server = p.pid
	return c, nil
}

// isDialFailure reports whether the socket of the server could not be opened.
func isDialFailure(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "dial"
}
