package static

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/hosts"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/problemtest"
)

// TestLostNames: each loss is told. It is a problem only while clients ask for its names.
func TestLostNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told string
		s := &Files{cfg: new(config.Config), OnLoss: func(l Loss) { told = l.String() }}
		s.cfg.Domain = "example.com"
		table := catalog.New(catalog.Options{Self: netip.MustParseAddr("10.0.0.1")}).View()
		missed := func() []problem.Problem { return s.Missed(table) }
		present := new(Names)
		change := func(want string, names ...string) {
			t.Helper()
			next := &Names{Lines: []hosts.Line{{Names: names}}}
			told = ""
			s.noteLosses(present, next, s.cfg.Domain)
			if present = next; told != want {
				t.Errorf("told %q, want %q", told, want)
			}
		}
		a, b := []byte("\x01a\x00"), []byte("\x01B\x07example\x03COM\x00\x00\x01")
		change("", "a", "b", "c", "d", "e")
		change("the key static has lost 1 of 5 names: a", "b", "c", "d", "e")
		problemtest.Want(t, missed)
		s.NoteUnresolved(a)
		problemtest.Want(t, missed, "name-lost for a, which the key static no longer has")
		change("", "a", "b", "c", "d", "e")
		problemtest.Want(t, missed)
		change("the key static has lost 1 of 5 names: a", "b", "c", "d", "e")

		change("the key static has lost 4 of 4 names: b, c, d and 1 more")
		for _, other := range []string{"", "\x00", "\x3fb", "\x01b", "\x01b\x03org\x00"} {
			s.NoteUnresolved([]byte(other))
		}
		problemtest.Want(t, missed)
		time.Sleep(time.Minute)
		if n := testing.AllocsPerRun(10, func() { s.NoteUnresolved(b) }); n > 0 {
			t.Errorf("%v allocations", n)
		}
		problemtest.Want(t, missed, "names-lost 4 of 4 names, such as b")
		asked := time.Now()
		time.Sleep(4 * time.Second)
		s.NoteUnresolved(b)
		if since := missed()[0].Since; since.Sub(asked).Abs() > time.Millisecond {
			t.Errorf("it dates from %v, and a client asked at %v", since, asked)
		}
		time.Sleep(missedFor + time.Second)
		problemtest.Want(t, missed)
		time.Sleep(rememberFor)
		s.NoteUnresolved(b)
		problemtest.Want(t, missed)
	})
}

// TestNewestLossIsReported: names that were retired long ago, and that something still polls, hide no new mistake.
func TestNewestLossIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Files{cfg: new(config.Config)}
		table := catalog.New(catalog.Options{Self: netip.MustParseAddr("10.0.0.1")}).View()
		all := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
		from := func(i int) *Names { return &Names{Lines: []hosts.Line{{Names: all[i:]}}} }
		s.noteLosses(from(0), from(12), "")
		time.Sleep(time.Hour)
		s.noteLosses(from(12), from(13), "")
		for _, name := range all {
			s.NoteUnresolved([]byte("\x01" + name + "\x00"))
		}
		reported := ""
		for _, p := range s.Missed(table) {
			reported += p.Arguments["name"]
		}
		if reported != "mabcdefghi" {
			t.Errorf("it reports the names %s", reported)
		}
	})
}

// TestLostDomain: a reload that changes the domain is a problem while clients ask for names of the table in the former one.
func TestLostDomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		self := netip.MustParseAddr("10.0.0.1")
		table := catalog.New(catalog.Options{Self: self})
		table.Update(func(own *catalog.Edit) {
			if err := own.Put(catalog.Record{Name: "api", Addr: self, Priority: catalog.Master, Weight: 100, Active: true}); err != nil {
				t.Error(err)
			}
		})
		s := New(new(config.Config), slog.New(slog.DiscardHandler), nil)
		s.Table = table.View
		missed := func() []problem.Problem { return s.Missed(table.View()) }
		reload := func(domain string) {
			next := new(config.Config)
			next.Domain = domain
			commit, _, _ := s.Reload(nil, next)
			commit()
		}
		api := []byte("\x03API\x04corp\x07example\x00\x00\x01")
		reload("corp.example")
		if s.lost.Load() != nil {
			t.Error("a first domain is a loss")
		}

		reload("example")
		for _, other := range []string{"\x03www\x04corp\x07example\x00", "\x03api\x07example\x00", "\x03api\x00"} {
			s.NoteUnresolved([]byte(other))
		}
		problemtest.Want(t, missed)
		if n := testing.AllocsPerRun(10, func() { s.NoteUnresolved(api) }); n > 0 {
			t.Errorf("%v allocations", n)
		}
		problemtest.Want(t, missed, "names-lost so api.corp.example does not resolve")
		time.Sleep(missedFor + time.Second)
		problemtest.Want(t, missed)

		reload("")
		s.NoteUnresolved(api)
		problemtest.Want(t, missed, "names-lost former domain corp.example")
		reload("corp.example")
		problemtest.Want(t, missed)
	})
}
