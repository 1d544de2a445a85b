package redis

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"murakumo/internal/database/service"
	"murakumo/internal/host/systemd"
)

// serverUnit finds the systemd unit of the server, and starts it again after it has failed.
type serverUnit struct {
	config configFile
	server localServer
	alias  string
	log    *slog.Logger

	// name is the unit that was last seen to run the server, or else the result of search; nil:
	// neither has happened.
	name atomic.Pointer[string]

	starts startWatch

	// Only Reconcile uses these.
	reviver   service.Reviver
	checkedAt time.Time
}

// reviveInterval is the time between two checks of the unit of a server that does not run.
const reviveInterval = 3 * time.Second

// SystemdUnit is part of [program.Builtin].
func (c *controller) SystemdUnit(ctx context.Context) string { return c.unit.ofProcess(ctx) }

// ofProcess returns the unit in which the server runs now, or "".
func (u *serverUnit) ofProcess(ctx context.Context) string {
	s, err := u.config.read(ctx)
	if err != nil {
		return ""
	}
	p, err := u.server.process(s)
	if err != nil {
		return ""
	}
	defer p.Release()
	unit := systemd.UnitOf(p.Pid)
	if unit != "" && systemd.IsMainProcess(ctx, unit, p.Pid) { // otherwise its start may do anything
		u.name.Store(&unit)
	}
	return unit
}

// revive notes why a unit has failed, and starts it again. It starts only a server that will be a
// replica, and so none whose data nobody has adopted.
func (u *serverUnit) revive(ctx context.Context) {
	if time.Since(u.checkedAt) < reviveInterval {
		return
	}
	u.checkedAt = time.Now()
	s, err := u.config.read(ctx)
	if err != nil {
		return
	}
	unit := u.find(ctx)
	if unit == "" {
		return
	}
	u.starts.look(ctx, unit, s) // the next start clears what systemd knows
	if !s.startsAsReplica {
		return
	}
	ordered, err := u.reviver.Revive(ctx, unit)
	if ordered {
		u.log.Info("database: the unit of the server has failed, and is started again", "alias", u.alias, "unit", unit)
	} else if err != nil {
		u.log.Debug("database: cannot start the unit of the server", "alias", u.alias, "unit", unit, "error", err)
	}
}

// find returns the unit of a server that does not run, or "". If this daemon has never seen the
// server run, that is the only unit that starts a server with its configuration file.
func (u *serverUnit) find(ctx context.Context) string {
	if known := u.name.Load(); known != nil {
		return *known
	}
	units, err := systemd.FindUnits(ctx, func(command []string) bool { return startsServer(command, u.config.path) })
	if err != nil {
		return ""
	}
	unit := ""
	if len(units) == 1 {
		unit = units[0]
	}
	u.name.CompareAndSwap(nil, &unit)
	return unit
}

// startsServer reports whether a command starts a server with a configuration file.
func startsServer(command []string, config string) bool {
	i := slices.IndexFunc(command, func(word string) bool {
		return filepath.Base(word) == "redis-server" || filepath.Base(word) == "valkey-server"
	})
	if i < 0 || i+1 == len(command) {
		return false
	}
	named, err := filepath.EvalSymlinks(command[i+1])
	wanted, _ := filepath.EvalSymlinks(config)
	return err == nil && named == wanted
}
