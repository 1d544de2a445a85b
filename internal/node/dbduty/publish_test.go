package dbduty

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"murakumo/internal/cluster/state"
	"murakumo/internal/cluster/static"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
	"murakumo/internal/database/rules"
	"murakumo/internal/node/publish"
	"murakumo/internal/report/journal"
)

// The journal has one entry for a lapse of synchronous commits.
func TestSyncLapseInJournal(t *testing.T) {
	r := bareDatabase()
	r.Log = slog.New(slog.DiscardHandler)
	r.Journal = journal.New(journal.Options{Log: r.Log})
	p, lapsedAt := &dbPublisher{dbBase: r.dbBase}, time.Unix(1e9, 0)
	for _, at := range []time.Time{{}, lapsedAt, lapsedAt, {}} {
		p.publish(rules.State{AsPrimary: rules.PrimaryState{SyncLapsedAt: at}})
	}
	if got := r.Journal.Entries("db"); len(got) != 1 || !strings.Contains(got[0].Why, "not sure to wait for a replica") {
		t.Errorf("the journal has %+v", got)
	}
}

// After a restart, the primary gets no clients of the replicas while the daemon polls its server.
func TestReadsAfterRestart(t *testing.T) {
	self := netip.MustParseAddr("10.0.0.1")
	for active, want := range map[bool]catalog.Priority{true: catalog.Backup, false: catalog.Master} {
		cat, r := catalog.New(catalog.Options{Self: self}), bareDatabase()
		r.cfg.Read = "db-read"
		r.Records = publish.New(cat, slog.New(slog.DiscardHandler), 1, func(string) failover.Memory { return failover.Memory{} })
		cfg := &config.Config{
			Host: config.Host{Addrs: []netip.Addr{self}, Name: "self", TTL: 60}, MaxRecords: 9,
			Aliases: []config.Alias{{Name: "db", TTL: 60, Priority: catalog.Master, Weight: 1}},
			Duties:  []config.Duty{{Name: "db", Exclusive: true, Database: r.cfg}},
		}
		expect := func(event string) {
			t.Helper()
			if got := cat.View().Name("db-read").Of(self)[0].Priority; got != want {
				t.Errorf("active: %t; %s, db-read has the priority %v, want %v", active, event, got, want)
			}
		}
		if _, err := r.Records.Apply(cfg, new(static.Names), state.Kept{Duty: map[string]bool{"db": active}}); err != nil {
			t.Fatal(err)
		}
		expect("at the start")
		(&dbPublisher{dbBase: r.dbBase}).publish(rules.State{Phase: rules.Replica}) // as each runner begins
		expect("after the first step")
	}
}
