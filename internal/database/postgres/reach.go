package postgres

import (
	"context"
	"errors"
	"net"

	"github.com/jackc/pgx/v5/pgconn"

	"murakumo/internal/database"
)

// Reach returns why this host could not follow another server if that became the primary, nil if it could. It logs in as a replica does, and
// asks for nothing.
func (s *Server) Reach(ctx context.Context, there database.Source) (err error) {
	for _, p := range s.passwords() {
		c, err2 := s.dialAs(ctx, there, p, forFollowing)
		if err2 == nil {
			c.close()
			return nil
		}
		if err = err2; !isRefused(err) {
			break
		}
	}
	if isRecovering(err) {
		return nil
	}
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok { // the rest names the account for people who connect
		return errors.New(refused.Message)
	}
	if broken, ok := errors.AsType[*net.OpError](err); ok {
		return broken
	}
	return err
}
