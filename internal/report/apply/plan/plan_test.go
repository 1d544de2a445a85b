package plan

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/config"
	"murakumo/internal/config/part"
	"murakumo/internal/core/catalog"
)

var (
	a, b, c, d = address(1), address(2), address(3), address(4)
	vip        = address(100)
)

func address(n byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, n}) }

// survey has four hosts. a, b and c have web, and a is active. The file changes its check.
func survey() Survey {
	s := Survey{
		Wish: Wish{Files: []part.File{{Name: "web.yml", Text: []byte("alias: web\n")}}},
		Cluster: Cluster{
			Self: a, Hosts: []Host{{"a", a}, {"b", b}, {"c", c}, {"d", d}},
			Services: map[string]Placement{
				"web":  {Hosts: []netip.Addr{a, b, c}, Active: []netip.Addr{a}, Addresses: []netip.Addr{vip}},
				"mail": {Hosts: []netip.Addr{c, d}},
			},
			Own: Holdings{Files: map[string]part.Contents{"web.yml": {Services: []string{"web"}}}},
		},
		Trials: map[netip.Addr]Trial{},
	}
	for _, h := range s.Cluster.Hosts[:3] {
		web := Service{Name: "web", VIPs: []netip.Addr{vip}, Priority: catalog.Master}
		s.Trials[h.Address] = Trial{
			Host: h, Before: []Service{web}, After: []Service{web}, Touched: []string{"web"}, Rewrites: true,
			Changes: []config.Change{{Key: "alias.web.check", Old: "tcp_check 80", New: "tcp_check 81"}},
		}
	}
	return s
}

// on changes the trials of some hosts, or of all.
func (s *Survey) on(change func(*Trial), hosts ...netip.Addr) {
	if hosts == nil {
		hosts = sorted(s.Trials)
	}
	for _, host := range hosts {
		t := s.Trials[host]
		change(&t)
		s.Trials[host] = t
	}
}

func TestHosts(t *testing.T) {
	for _, k := range []struct{ name, text, hosts, leftOut, want string }{
		{name: "web.yml", text: "alias: web", want: "a b c"},
		{name: "web.yml", text: "alias: web", hosts: "d", leftOut: "10.0.0.2", want: "a c d"},
		{name: "web.yml", text: "alias: www", want: "a b c"},
		{name: "web.yml", text: "alias: []", want: "a b c"},
		{name: "shop.yml", text: "proxy: {shop: {listen: '10.0.0.100:80'}}", want: "a b c"},
		{name: "new.yml", text: "alias: new", want: "name the hosts"},
		{name: "new.yml", text: "log-level: debug", hosts: "all", want: "a b c d"},
		{name: "web.yml", text: "alias: web", leftOut: "e", want: "has no host e"},
		{name: "web.yml", text: "alias: web", leftOut: "all", want: "all hosts of web.yml are left out"},
	} {
		s := survey()
		s.Files = []part.File{{Name: k.name, Text: []byte(k.text)}}
		s.Hosts, s.LeftOut = append(s.Hosts, strings.Fields(k.hosts)...), strings.Fields(k.leftOut)
		var names []string
		for _, host := range sorted(s.Questions()) {
			names = append(names, s.Cluster.Host(host).Name)
		}
		if err := s.Check(); err != nil && !strings.Contains(err.Error(), k.want) || err == nil && strings.Join(names, " ") != k.want {
			t.Errorf("%+v: got %v, %v", k, names, err)
		}
	}
}

func TestText(t *testing.T) {
	s := survey()
	s.on(func(t *Trial) { t.Unready = []string{"web: its check fails"} }, c)
	s.on(func(t *Trial) {
		t.After[0].Priority, t.After[0].Preempts, t.Restart = catalog.Backup, true, []string{"port"}
		t.Changes = []config.Change{{Key: "proxy.www.to", New: "web:80"}, {Key: "proxy.www.max-conns", New: "10000"}}
	}, a)
	const want = `c, b:
  - alias.web.check: tcp_check 80
  + alias.web.check: tcp_check 81
a:
  + proxy.www.to: web:80
  the daemon restarts for port, and keeps its services
order: c, b, a (active for web)
note: web will move from a to b, because of preempt
note: c is not ready now (web: its check fails): unless the change mends that, it is undone. --leave-out c avoids that
`
	if p := s.Plan(); p.Text() != want || p.Refusals != nil {
		t.Errorf("got\n%s%q", p.Text(), p.Refusals)
	}
}

func TestRefusals(t *testing.T) {
	everywhere := func(change func(*Trial)) func(*Survey) { return func(s *Survey) { s.on(change) } }
	key := func(key string) func(*Survey) {
		return everywhere(func(t *Trial) {
			t.Before[0].Database, t.After[0].Database = "redis", "redis"
			t.Changes[0].Key = key
		})
	}
	for want, prepare := range map[string]func(*Survey){
		"Write vip for each site, such as {ams: ": func(s *Survey) {
			s.on(func(t *Trial) { t.After[0].Site = "fra" }, a, b)
			s.on(func(t *Trial) { t.Before[0].VIPs, t.After[0].Site = []netip.Addr{address(200)}, "ams" }, c)
		},
		"b, c: no such program": func(s *Survey) { s.on(func(t *Trial) { t.Mistakes = []string{"no such program"} }, b, c) },
		"web is exclusive, and www takes its place": everywhere(func(t *Trial) {
			t.Before[0].Exclusive, t.After[0].Name = true, "www"
		}),
		"a host that is left out would keep it": func(s *Survey) {
			s.on(func(t *Trial) { t.Before[0].Exclusive, t.After = true, nil })
			s.LeftOut = []string{"c"}
		},
		"the unit srv.mount would pass from web to www": everywhere(func(t *Trial) {
			t.Before[0].Units = []string{"srv.mount"}
			t.After = append(t.After, Service{Name: "www", Units: []string{"srv.mount"}})
		}),
		"the address 10.0.0.100 would pass from web to www": everywhere(func(t *Trial) {
			t.After = []Service{{Name: "web"}, {Name: "www", VIPs: []netip.Addr{vip}}}
		}),
		"auth-key cannot change":         key("auth-key"),
		"mrkmctl replace-voter":          key("arbiter.voters"),
		"the key of the database web":    key("alias.web.redis.key"),
		"would become a data host":       everywhere(func(t *Trial) { t.After[0].Database = "redis" }),
		"would lose its block redis":     everywhere(func(t *Trial) { t.Before[0].Database = "redis" }),
		"would use other data":           everywhere(func(t *Trial) { t.After[0].Data = "/srv" }),
		"a would become a host of mail":  everywhere(func(t *Trial) { t.After = append(t.After, Service{Name: "mail"}) }),
		"the cluster cannot do without":  everywhere(func(t *Trial) { t.Needed = []string{"no quorum"} }),
		"the change of dns.yml that bob": everywhere(func(t *Trial) { t.Unfinished = &Change{User: "bob", Files: []string{"dns.yml"}} }),
	} {
		s := survey()
		prepare(&s)
		if got := strings.Join(s.Plan().Refusals, "\n"); !strings.Contains(got, want) {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}

// TestEndedChange: if one host has forgotten a change, the earlier files of the others must not come back.
func TestEndedChange(t *testing.T) {
	s := survey()
	s.on(func(t *Trial) { t.Unfinished = &Change{Files: []string{"web.yml"}, Hosts: []netip.Addr{a, b, c}} })
	if s.Questions()[b].Settled || !s.Plan().Steps[0].Resumes {
		t.Error("a change that all hosts store is not resumed")
	}
	s.on(func(t *Trial) { t.Unfinished = nil }, a)
	if !s.Questions()[b].Settled || s.Plan().Steps[0].Resumes {
		t.Error("a change that has ended is resumed")
	}
	if s.on(func(t *Trial) { t.Rewrites = false }); s.Plan().IsEmpty() {
		t.Error("the other hosts never forget it")
	}
}
