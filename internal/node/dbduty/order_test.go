package dbduty

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"murakumo/internal/cluster/arbiter"
	"murakumo/internal/cluster/exclusive"
	"murakumo/internal/cluster/state"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/database"
	"murakumo/internal/database/product"
	"murakumo/internal/database/rules"
	"murakumo/internal/database/runner"
	"murakumo/internal/report/control"
	"murakumo/internal/report/journal"
)

// unreadyServer has a restored backup, and other hosts could not follow it.
type unreadyServer struct {
	product.Server
	chosen bool
}

func (*unreadyServer) Poll(context.Context) (database.Status, error) {
	return database.Status{SystemID: "7", Up: true, Writable: true, Restored: true}, nil
}

func (*unreadyServer) Wait(ctx context.Context) { <-ctx.Done() }

func (*unreadyServer) Reconcile(context.Context) {}

func (*unreadyServer) Ready(context.Context) error { return errors.New("set wal_level") }

func (s *unreadyServer) Choose(context.Context, string) error {
	s.chosen = true
	return nil
}

// bareDatabase returns a database without voters.
func bareDatabase() *Database {
	return assembleDatabase(&dbBase{name: "db", cfg: &config.Database{Kind: "postgres"}, Options: &Options{
		Leases: &exclusive.Leases{Arbiter: &arbiter.Arbiter{}}, State: &state.File{},
	}})
}

// TestRefusedAdopt: a restored backup that was marked as the right data would soon follow a primary, or replace its data.
func TestRefusedAdopt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, r := &unreadyServer{}, bareDatabase()
		r.server = server
		r.runner = runner.NewRunner(runner.RunnerOptions{Server: server, Topologies: topologyStore{r.dbBase}, Log: slog.New(slog.DiscardHandler), Situation: func() rules.Situation { return rules.Situation{} }})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = r.runner.Run(ctx) }()
		if _, err := r.Orders().Give(ctx, control.Adopt); err == nil || err.Error() != "set wal_level" || server.chosen {
			t.Errorf("chosen: %v, error: %v", server.chosen, err)
		}
	})
}

// TestAdoptWithoutVoter: the data of a new database are chosen while all voters work. A backup can be restored when one of them is lost.
func TestAdoptWithoutVoter(t *testing.T) {
	for system, want := range map[string]string{"": "the voter 10.0.0.3 does not answer", "7": "set wal_level"} {
		synctest.Test(t, func(t *testing.T) {
			server, r := &unreadyServer{}, bareDatabase()
			r.server = server
			r.Leases.Arbiter = arbiter.New(arbiter.Options{Voters: []netip.Addr{netip.MustParseAddr("10.0.0.3")}, Send: func(netip.Addr, []byte) {}})
			r.runner = runner.NewRunner(runner.RunnerOptions{Server: server, Topologies: topologyStore{r.dbBase}, SystemID: system, Log: slog.New(slog.DiscardHandler), Situation: func() rules.Situation { return rules.Situation{} }})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() { _ = r.runner.Run(ctx) }()
			if _, err := r.Orders().Give(ctx, control.Adopt); err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("system %q: %v, want %s", system, err, want)
			}
		})
	}
}

// readyServer has a restored backup that other hosts can follow.
type readyServer struct{ unreadyServer }

func (*readyServer) Ready(context.Context) error { return nil }

func (s *readyServer) Choose(context.Context, string) error { return errChosen }

var errChosen = errors.New("the data were chosen")

// keylessDuty has a database without a key.
type keylessDuty struct{ Duty }

func (keylessDuty) Settings() *config.Duty { return &config.Duty{Database: &config.Database{}} }

// A database that has run without a key needs none for a restore.
func TestRestoreWithoutKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, r := &readyServer{}, bareDatabase()
		r.server = server
		r.duty = keylessDuty{}
		r.runner = runner.NewRunner(runner.RunnerOptions{Server: server, Topologies: topologyStore{r.dbBase}, SystemID: "7", Log: slog.New(slog.DiscardHandler), Situation: func() rules.Situation { return rules.Situation{} }})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = r.runner.Run(ctx) }()
		if _, err := r.Orders().Give(ctx, control.Adopt); !errors.Is(err, errChosen) {
			t.Error(err)
		}
	})
}

// restartableServer is a server that runs.
type restartableServer struct{ unreadyServer }

func (*restartableServer) Poll(context.Context) (database.Status, error) {
	return database.Status{SystemID: "7", Up: true, RunID: "now"}, nil
}

// The journal of a replica has the order to restart once, with the host that gave it.
func TestRestartIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		self, sender, log := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.4"), slog.New(slog.DiscardHandler)
		r := bareDatabase()
		r.server, r.Catalog, r.Journal = &restartableServer{}, catalog.New(catalog.Options{Self: self}), journal.New(journal.Options{Log: log})
		r.runner = runner.NewRunner(runner.RunnerOptions{Server: r.server, Topologies: topologyStore{r.dbBase}, Log: log, Situation: func() rules.Situation { return rules.Situation{} }})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = r.runner.Run(ctx) }()
		synctest.Wait()
		for _, run := range []string{"before", "now", "now"} {
			r.restarts.record(sender, RestartArgs{Alias: "db", Run: run, User: "alice"})
		}
		if all := r.Journal.Entries("db"); len(all) != 1 || all[0].User != "alice" || all[0].From != sender {
			t.Errorf("the journal has %+v", all)
		}
	})
}
