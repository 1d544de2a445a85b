package static

import (
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/problemtest"
)

var peerAddress = netip.MustParseAddr("10.0.0.2")

// resolver is a host without services. Its peer has api at first.
type resolver struct {
	*Files
	t           *testing.T
	table, peer *catalog.Catalog
	seen        *catalog.View
}

func newResolver(t *testing.T) *resolver {
	cfg := new(config.Config)
	cfg.Domain = "corp"
	r := &resolver{Files: New(cfg, slog.New(slog.DiscardHandler), nil), t: t}
	r.table, r.peer = catalog.New(catalog.Options{Self: peerAddress.Prev()}), catalog.New(catalog.Options{Self: peerAddress})
	r.seen = r.table.View()
	r.setStatus(catalog.Alive)
	r.receive(service("api"))
	return r
}

func service(name string) catalog.Record {
	return catalog.Record{Name: name, Addr: peerAddress, Priority: catalog.Master, Weight: 100, Active: true}
}

func (r *resolver) follow() {
	r.NoteTable(r.seen, r.table.View())
	r.seen = r.table.View()
}

func (r *resolver) setStatus(s catalog.Status) {
	r.table.SetStatus(peerAddress, s, time.Now())
	r.follow()
}

// receive replaces the records of the peer.
func (r *resolver) receive(records ...catalog.Record) {
	r.table.Merge(r.peer.Update(func(own *catalog.Edit) {
		for old := range own.Records() {
			own.Delete(old.Key())
		}
		for _, record := range records {
			if err := own.Put(record); err != nil {
				r.t.Fatal(err)
			}
		}
	}).Own())
	r.follow()
}

func (r *resolver) ask(name string) {
	r.NoteUnresolved(fmt.Appendf(nil, "%c%s\x04corp\x00", len(name), name))
}

func (r *resolver) missed() []problem.Problem {
	return r.MissedServices(func(string) bool { return false })
}

// TestLostService: it is a problem only while clients ask, and not during a move.
func TestLostService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const warning = "service-name-lost for api, which"
		r := newResolver(t)
		r.receive(service("apii"))
		r.ask("API")
		problemtest.Want(t, r.missed)
		time.Sleep(moveTime)
		problemtest.Want(t, r.missed, warning)
		if got := r.MissedServices(func(string) bool { return true }); got != nil {
			t.Errorf("although a wildcard answers: %v", got)
		}
		r.receive(service("api"))
		problemtest.Want(t, r.missed)

		r.receive()
		time.Sleep(moveTime)
		r.ask("www")
		problemtest.Want(t, r.missed)
		for range 2 {
			begin, question := time.Now(), []byte("\x03api\x04corp\x00")
			if n := testing.AllocsPerRun(10, func() { r.NoteUnresolved(question) }); n > 0 {
				t.Errorf("%v allocations", n)
			}
			time.Sleep(time.Second)
			r.ask("api")
			if got := r.missed(); len(got) != 1 || !got[0].Since.Equal(begin) {
				t.Errorf("got %v, want one problem since %v", got, begin)
			}
			time.Sleep(missedFor)
			problemtest.Want(t, r.missed)
		}
		time.Sleep(rememberFor)
		r.ask("api")
		problemtest.Want(t, r.missed)
	})
}

// TestNoLostService: these have other findings, or need none.
func TestNoLostService(t *testing.T) {
	staticName, hostName := service("api"), service("api")
	staticName.Static = true
	hostName.Priority, hostName.Weight = catalog.Origin, 0
	for name, change := range map[string]func(*resolver){
		"dead":      func(r *resolver) { r.setStatus(catalog.Dead) },
		"stopped":   func(r *resolver) { r.setStatus(catalog.Left) },
		"restarted": func(r *resolver) { r.setStatus(catalog.Left); r.setStatus(catalog.Alive) },
		"removed":   func(r *resolver) { r.setStatus(catalog.Removed); r.receive() },
		"forgotten": func(r *resolver) { r.table.Forget(peerAddress); r.follow() },
		"static":    func(r *resolver) { r.receive(staticName); r.receive() },
		"host name": func(r *resolver) { r.receive(hostName); r.receive() },
		"deleted":   func(r *resolver) { r.cfg.Aliases = []config.Alias{{Name: "api"}}; r.receive() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newResolver(t)
				change(r)
				time.Sleep(moveTime)
				r.ask("api")
				problemtest.Want(t, r.missed)
			})
		})
	}
}

// TestManyLostServices: memory and problems are bounded, and quiet removals displace no missed service.
func TestManyLostServices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResolver(t)
		var many []catalog.Record
		for i := range 2 * maxServices {
			many = append(many, service(fmt.Sprint("s", i)))
		}
		r.receive(many...)
		r.ask("api")
		time.Sleep(moveTime)
		r.receive()
		time.Sleep(moveTime)
		problemtest.Want(t, r.missed, "service-name-lost for api, which")
		for _, record := range many {
			r.ask(record.Name)
		}
		lost := r.services.Load()
		if len(lost.names) != maxServices || len(r.missed()) != maxMissedServices {
			t.Errorf("%d names and %d problems", len(lost.names), len(r.missed()))
		}
		if r.receive(service("other")); r.services.Load() != lost {
			t.Error("an unrelated change has copied the lost names")
		}
	})
}
