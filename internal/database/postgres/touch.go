package postgres

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/jackc/pgx/v5/pgconn"
)

// ProbeDisk writes to the log and to the data folder, and waits for no replica.
//
// The log is written to files that exist already, so a full disk shows only in a new file. The server writes that one: root
// may use space that it may not. Then the file is deleted, so that others can take the space before the next attempt.
func (s *Server) ProbeDisk(ctx context.Context) error {
	c, err := s.connect(ctx)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		s.Log.Debug("database: the server answers, and accepts no further connection", "error", refused)
		return nil
	} else if err != nil {
		return err
	}
	defer c.close()
	file := filepath.Join(s.DataDir, "murakumo.touch")
	defer s.files.Remove(file)
	_, err = c.row(ctx, fmt.Sprintf(`SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'murakumo', '');
 COPY (SELECT repeat('0', 65536)) TO %s`, quote(file)))
	return err
}
