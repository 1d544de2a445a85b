package proxy

import (
	"errors"
	"slices"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/serve/dns/dnstest"
)

// TestNearBackendsFirst: the listener is in fra, as backends 1 and 2 are. 3 is in ams, and 4 has no site.
func TestNearBackendsFirst(t *testing.T) {
	view := dnstest.Table(t, `
		10.0.0.1 10.0.0.1 one   60 origin 0 active site=fra
		10.0.0.2 10.0.0.2 two   60 origin 0 active site=fra
		10.0.0.3 10.0.0.3 three 60 origin 0 active site=ams`)
	for _, a := range []config.ProxyAlgorithm{config.RoundRobin, config.Random, config.LeastConn, config.Source} {
		p := NewPool(a)
		expect := func(when string, tried []*Backend, want ...int) {
			t.Helper()
			var got []int
			for i := range 200 {
				b := p.Pick(client(i), tried)
				b.Active.Add(-1)
				got = append(got, last(b))
			}
			slices.Sort(got)
			if got = slices.Compact(got); !slices.Equal(got, want) {
				t.Errorf("%v, %s: clients get %v, want %v", a, when, got, want)
			}
		}
		p.Place(view)
		p.Update(endpoints(1, 1, 1))
		near := p.Backends()[:2]
		expect("at first", nil, 1, 2)
		expect("after both have refused the client", near, 3)

		p.Failed(near[0], time.Now(), time.Now(), errors.New("refused"))
		expect("after one has failed", nil, 2)
		p.SetHealth(near[1], errors.New("broken"))
		expect("after both have failed", nil, 3)
		p.Succeeded(near[0], time.Now())
		expect("after one is back", nil, 1)

		p.Update(endpoints(1, 1, 1, 1))
		expect("with a backend without a site", nil, 1, 4)

		backups := endpoints(1, 1, 1)
		backups[0].Backup, backups[1].Backup = 1, 2
		p.Update(backups)
		expect("if the near ones are backups", nil, 3)
	}
}
