package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/service"
)

// readinessChecker finds what would make an adoption or a takeover fail.
type readinessChecker struct {
	install   *installation
	data      *dataDir
	process   *serverProcess
	local     *localConnector
	validator *configValidator
	access    *accessRules
	limits    *limitManager

	proof service.ReadinessCheck // the last result of takeoverFlaw, which runs in the background
}

// checkAdoptable returns all reasons why other hosts could not follow this server as it runs now, or why
// its next start would give another server. It changes nothing, because the operator chooses when to restart.
func (rd *readinessChecker) checkAdoptable(ctx context.Context) error {
	if _, running := rd.process.postmaster(); !running {
		return nil // it starts with the settings that it needs
	}
	closed := problem.FirstOf(rd.data.unreadableLostAndFound(), rd.data.Owner.MissingPermission(rd.data.autoConf()))
	if closed.Any() {
		return closed.Err()
	}
	return rd.local.withSession(ctx, func(c *session) error {
		has, err := c.layout(ctx)
		if err != nil {
			return err
		}
		return errors.Join(rd.install.expectSameStart(ctx, c.server, has), c.expectFollowable(ctx, has["config_file"]))
	})
}

// expectFollowable returns an error with the settings that need a restart before other hosts can follow. conf is
// the main configuration file.
func (c *session) expectFollowable(ctx context.Context, conf string) error {
	wrong, found, err := c.wrongSettings(ctx, byRestart)
	if len(wrong) == 0 {
		return err
	}
	var change []string
	for i, r := range wrong {
		line := r.name + " = " + r.value
		// The command line, and an included file, win over the line that everybody edits.
		if c.is(ctx, "(SELECT source FROM pg_settings WHERE name = "+quote(r.name)+") = 'command line'") {
			line += " (in the tool that has put it on the command line, such as Patroni)"
		} else if file := found[i].File; file != "" && file != conf {
			line += " (in " + file + ", which has it now)"
		}
		change = append(change, line)
	}
	if !c.is(ctx, rewindable) { // enabling it later would take another restart
		change = append(change, "wal_log_hints = on")
	}
	return fmt.Errorf("other hosts cannot follow this server as it runs: set %s in %s, restart PostgreSQL, and run this command again",
		strings.Join(change, ", "), conf)
}

// checkManageable returns why the daemon could not admit the other hosts or start the server again, or nil.
func (rd *readinessChecker) checkManageable(ctx context.Context) error {
	checkOnly := func(file, _, _ string, _ os.FileMode) error { return rd.data.CanWrite(file) }
	_, err := rd.access.writeRules(ctx, checkOnly)
	return errors.Join(err, rd.validator.connectAndExpectStart(ctx))
}

// takeoverFlaw returns why a takeover by this replica would fail, or nil.
func (rd *readinessChecker) takeoverFlaw(ctx context.Context) (problem.Faults, error) {
	c, err := rd.local.connect(ctx)
	if isRefused(err) || lacksDatabase(err) {
		return localLoginFault(err), nil
	} else if err != nil {
		return nil, err
	}
	defer c.close()
	mistake, err := rd.validator.firstMistake(ctx, c)
	if err != nil {
		return nil, err
	}
	lower, err := rd.limits.tooLow(ctx, c)
	return slices.Concat(mistake, rd.data.fullDisk(), rd.data.unreadableLostAndFound(), lower), err
}
