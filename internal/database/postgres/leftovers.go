package postgres

import (
	"context"
	"fmt"
	"regexp"
	"strings"
)

// leftovers are the settings that a restored backup leaves behind. With a target, a replica would stop in the middle of the log, or become a primary by
// itself, and a command such as that of Barman would run at each takeover. They are removed, not emptied: PostgreSQL refuses an empty target beside that of
// the next restore.
const leftovers = "^recovery_(target|end_command)"

var isLeftover = regexp.MustCompile(leftovers).MatchString

// forgetRestore removes them from a running server.
func (s *Server) forgetRestore(ctx context.Context, c *session) error {
	row, err := c.values(ctx, 1, `SELECT coalesce(string_agg(DISTINCT name, ' '), '') FROM pg_file_settings WHERE name ~ '`+leftovers+`' AND sourcefile LIKE '%/postgresql.auto.conf'`)
	if err != nil {
		return fmt.Errorf("read what a restored backup has left: %w", err)
	}
	for name := range strings.FieldsSeq(row[0]) {
		if err := s.alter(ctx, c, name); err != nil {
			return fmt.Errorf("remove %s: %w", name, err)
		}
	}
	return nil
}
