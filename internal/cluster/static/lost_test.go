package static

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/config/hosts"
	"murakumo/internal/core/catalog"
	"murakumo/internal/core/problem"
	"murakumo/internal/testkit/problemtest"
)

// TestLostNames: each loss is told. It is a problem only if it is large, and while clients ask for its names.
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
			s.noteLosses(present, next)
			if present = next; told != want {
				t.Errorf("told %q, want %q", told, want)
			}
		}
		a, b := []byte("\x01a\x00"), []byte("\x01B\x07example\x03COM\x00\x00\x01")
		change("", "a", "b", "c", "d", "e")
		change("the key static has lost 1 of 5 names: a", "b", "c", "d", "e")
		s.NoteUnresolved(a)
		problemtest.Want(t, missed)

		change("the key static has lost 4 of 4 names: b, c, d and 1 more")
		for _, other := range []string{"", "\x00", "\x3fb", "\x01b", "\x01b\x03org\x00", string(a)} {
			s.NoteUnresolved([]byte(other))
		}
		problemtest.Want(t, missed)
		if n := testing.AllocsPerRun(10, func() { s.NoteUnresolved(b) }); n > 0 {
			t.Errorf("%v allocations", n)
		}
		problemtest.Want(t, missed, "names-lost 4 of 4 names, such as b")
		time.Sleep(missedFor + time.Second)
		problemtest.Want(t, missed)
		time.Sleep(rememberFor)
		s.NoteUnresolved(b)
		problemtest.Want(t, missed)
	})
}
