// Package redis controls a Redis or Valkey server. It implements [program.Controller], and makes no
// decisions.
//
// Each call reads the configuration of the server and opens a new connection, so no password stays
// in memory. That file and all responses are untrusted input: only numbers, addresses and words of a
// known form leave this package.
package redis

import (
	"net/netip"
	"os"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/program"
	"murakumo/internal/host/systemd"
)

// The daemon's keys in database 0. Hosts with other releases use the same names.
const (
	timelineKey = "murakumo:timeline"
	offsetKey   = "murakumo:place" // an append-only file does not have the offset
	timeKey     = "murakumo:time"
)

// responseTimeout is how long a server may take to respond before it counts as hung.
const responseTimeout = 2 * time.Second

// controller controls the server on this host. Only pending, writes, port, unit, down and problems change.
type controller struct {
	config  configFile
	server  localServer
	pending pendingWork
	writes  writeStamp
	port    portWatch
	unit    *serverUnit
	down    *downServer

	alias    string
	problems problem.Set // as of the last poll that succeeded

	vips        func() []netip.Addr // nil: there are none
	synchronous func() bool         // the daemon owns min-replicas-to-write
	// inDaemon is not set in a program, which knows of no pause, and so leaves a server down.
	inDaemon bool
	revives  bool // the daemon can start units
}

// Package program finds these methods by a type assertion, which would fail silently.
var _ program.Builtin = (*controller)(nil)

// New returns the server whose configuration file the options name.
func New(o database.ServerOptions) *program.Server {
	c := newController(o)
	c.inDaemon = true
	c.revives = systemd.Runs() && os.Geteuid() == 0
	return program.Over(o, c)
}

func newController(o database.ServerOptions) *controller {
	config := newConfigFile(o.ConfigFile)
	server := localServer{self: o.Self, configPath: o.ConfigFile}
	return &controller{
		config:      config,
		server:      server,
		port:        portWatch{configPath: o.ConfigFile},
		unit:        &serverUnit{config: config, server: server, alias: o.Alias, log: o.Log, starts: startWatch{systemd: systemd.Client{}}},
		down:        &downServer{config: config, alias: o.Alias, log: o.Log},
		alias:       o.Alias,
		vips:        o.VIPs,
		synchronous: o.IsSynchronous,
	}
}
