package publish

import (
	"log/slog"
	"net/netip"
	"testing"

	"murakumo/internal/cluster/state"
	"murakumo/internal/cluster/static"
	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/failover"
)

// Commits wait for a replica as its file says, but not while its data lack rows. With strict, the primary decides that.
func TestAsynchronous(t *testing.T) {
	self := netip.MustParseAddr("10.0.0.1")
	for _, db := range []config.Database{{Confirms: true}, {}, {Confirms: true, Strict: true}} {
		cat := catalog.New(catalog.Options{Self: self})
		r := New(cat, slog.New(slog.DiscardHandler), 1, func(string) failover.Memory { return failover.Memory{} })
		cfg := &config.Config{
			Host: config.Host{Addrs: []netip.Addr{self}, Name: "self", TTL: 60}, MaxRecords: 9,
			Aliases: []config.Alias{{Name: "db", TTL: 60, Priority: catalog.Master, Weight: 1}},
			Duties:  []config.Duty{{Name: "db", Exclusive: true, Database: &db}},
		}
		if _, err := r.Apply(cfg, new(static.Names), state.Kept{}); err != nil {
			t.Fatal(err)
		}
		for _, partial := range []bool{false, true, false} {
			r.SetPartial("db", partial, db.Strict)
			got := cat.View().Name("db").Of(self)[0].Candidate()
			if got.Asynchronous != (partial && !db.Strict || !db.Confirms) || got.LastResort != (partial && db.Strict) {
				t.Errorf("confirms: %v, strict: %v, lacks rows: %v, and it publishes %+v", db.Confirms, db.Strict, partial, got)
			}
		}
	}
}
