package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"murakumo/internal/database/service"
)

// readinessChecker finds what would make an adoption or a takeover fail.
type readinessChecker struct {
	install   *installation
	data      *dataDir
	process   *serverProcess
	local     *localConnector
	validator *configValidator
	limits    *limitManager

	proof service.ReadinessCheck // the last result of takeoverFlaw, which runs in the background
}

// checkAdoptable returns why other hosts could not follow this server as it runs now, or nil. It
// changes nothing, because the operator chooses when to restart.
func (rd *readinessChecker) checkAdoptable(ctx context.Context) error {
	if _, running := rd.process.postmaster(); !running {
		return nil // it starts with the settings that it needs
	}
	if closed := cmp.Or(rd.data.unreadableLostAndFound(), rd.data.Owner.MissingPermission(rd.data.autoConf()).String()); closed != "" {
		return errors.New(closed)
	}
	return rd.local.withSession(ctx, func(c *session) error {
		wrong, found, err := c.wrongSettings(ctx, byRestart)
		if len(wrong) == 0 {
			return err
		}
		conf := filepath.Join(rd.install.config, "postgresql.conf")
		var change []string
		for i, r := range wrong {
			line := r.name + " = " + r.value
			// An included file wins over the line that everybody edits.
			if file := found[i].File; file != "" && file != conf {
				line += " (in " + file + ", which has it now)"
			}
			change = append(change, line)
		}
		if !c.is(ctx, rewindable) { // enabling it later would take another restart
			change = append(change, "wal_log_hints = on")
		}
		return fmt.Errorf("other hosts cannot follow this server as it runs: set %s in %s, restart PostgreSQL, and run this command again",
			strings.Join(change, ", "), conf)
	})
}

// takeoverFlaw returns why a takeover by this replica would fail, or "".
func (rd *readinessChecker) takeoverFlaw(ctx context.Context) (string, error) {
	c, err := rd.local.connect(ctx)
	if isRefused(err) {
		return fmt.Sprintf("the daemon cannot log in (%v): admit that role in pg_hba.conf with the method peer, and reload PostgreSQL",
			err), nil
	} else if err != nil {
		return "", err
	}
	defer c.close()
	mistake, err := rd.validator.firstMistake(ctx, c)
	if err != nil {
		return "", err
	}
	lower, err := rd.limits.tooLow(ctx, c)
	return joined(mistake, rd.data.fullDisk(), rd.data.unreadableLostAndFound(), lower), err
}

// joined returns one text with all reasons that are not empty.
func joined(reasons ...string) string {
	return strings.Join(slices.DeleteFunc(reasons, func(r string) bool { return r == "" }), "; ")
}
