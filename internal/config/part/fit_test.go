package part

import (
	"net/netip"
	"strings"
	"testing"

	"murakumo/internal/config/tree"
)

func addresses(texts ...string) (all []netip.Addr) {
	for _, text := range texts {
		all = append(all, netip.MustParseAddr(text))
	}
	return all
}

// TestFit fits files to the host 10.0.0.2.
func TestFit(t *testing.T) {
	const web = "alias:\n  - name: web\n"
	for name, c := range map[string]struct{ file, base, earlier, want string }{
		"a new file stays as it is": {file: "# the shop\n" + web + "    ttl: 5   # short\n", want: "# the shop\n" + web + "    ttl: 5   # short\n"},
		"own keys stay, others go": {
			file:    web + "    check: |\n      tcp_check 80\n\n  # the next one\n  - name: mail\n",
			earlier: web + "    priority: backup\n    preempt: 5\n    links: [eth1]\n  - name: old\n    weight: 5\n",
			want:    web + "    check: |\n      tcp_check 80\n    priority: backup\n    links:\n      - eth1\n\n  # the next one\n  - name: mail\n",
		},
		"a named own key counts": {file: web + "    priority: master\n", earlier: web + "    priority: backup\n", want: web + "    priority: master\n"},
		"also without a value":   {file: web + "    priority:\n", earlier: web + "    priority: backup\n", want: web + "    priority:\n"},
		"the data of a database": {
			file:    web + "    postgres:\n      synchronous: 2\n",
			earlier: web + "    rank: 5\n    postgres:\n      data: /srv/b\n      strict: true\n",
			want:    web + "    postgres:\n      synchronous: 2\n      data: /srv/b\n    rank: 5\n",
		},
		"an edit leaves the own keys that it has not touched": {
			base:    web + "    priority: master # here\n    weight: 5\n    rank: 1\n    links: eth1\n",
			file:    web + "    priority: master # here\n    weight: 5\n    rank: 2\n",
			earlier: web + "    priority: backup\n    rank: 7\n    links: eth2\n",
			want:    web + "    # here\n    priority: backup\n    rank: 2\n",
		},
		"may-differ makes a key its own": {
			file: web + "    may-differ: check\n", earlier: web + "    may-differ: check\n    check: tcp_check 81\n",
			want: web + "    may-differ: check\n    check: tcp_check 81\n",
		},
		"an edit leaves what hosts do not compare": {
			base:    web + "    check: redis_check 6379, '10.0.0.1', 'a'\n    on-activate: /bin/route a\n    units: httpd\n",
			file:    web + "    check: redis_check 6379, '10.0.0.1', 'a'\n    on-activate: /bin/route a\n    units: httpd\n    interval: 5\n",
			earlier: web + "    check: redis_check 6379, '10.0.0.2', 'b'\n    on-activate: /bin/route b\n    units: apache2\n",
			want:    web + "    check: \"redis_check 6379, '10.0.0.2', 'b'\"\n    on-activate: /bin/route b\n    units: apache2\n    interval: 5\n",
		},
		"and ends the differences that they report": {
			base:    web + "    check: tcp_check 80\n    on-activate: /bin/route\n    units: a, b\n",
			file:    web + "    check: tcp_check 80\n    on-activate: /bin/route\n    units: a, b\n",
			earlier: web + "    check: tcp_check 81\n    units: a\n",
			want:    web + "    check: tcp_check 80\n    on-activate: /bin/route\n    units: a, b\n",
		},
		"a changed hook gets its address": {
			base: web + "    on-activate: /bin/old\n", file: web + "    on-activate: /bin/route 10.0.0.1\n",
			earlier: web + "    on-activate: /bin/old\n", want: web + "    on-activate: /bin/route 10.0.0.2\n",
		},
		"a backup is another server": {
			base: web + "    check: tcp_check 80\n", file: web + "    check: tcp_check 80\n    interval: 5\n",
			earlier: web + "    priority: backup\n    check: tcp_check 81\n", want: web + "    check: tcp_check 81\n    interval: 5\n    priority: backup\n",
		},
		"a new host gets the own keys of the file": {base: web + "    rank: 5\n", file: web + "    rank: 5\n", want: web + "    rank: 5\n"},
		"the exception of the edited host does not spread": {
			base: web + "    may-differ: check\n    check: tcp_check 81\n", file: web + "    may-differ: check\n    check: tcp_check 81\n    interval: 5\n",
			earlier: web + "    check: tcp_check 80\n", want: web + "    check: tcp_check 80\n    interval: 5\n",
		},
		"may-differ covers listeners and the resolver": {
			base:    web + "proxy:\n  www:\n    to: a\nresolver: a\n",
			file:    web + "proxy:\n  www:\n    to: a\nresolver: a\n",
			earlier: web + "    may-differ: proxy.to, resolver\nproxy:\n  www:\n    to: b\nresolver: b\n",
			want:    web + "    may-differ: proxy.to, resolver\nproxy:\n  www:\n    to: b\nresolver: b\n",
		},
		"its address in a check and a listener": {
			file:    web + "    check: tcp_check 81, '10.0.0.1'\nproxy:\n  www:\n    listen: 10.0.0.1:80\n    backends: 10.0.0.1:81\n",
			earlier: web + "    check: tcp_check 80, '10.1.0.2'\n",
			want:    web + "    check: tcp_check 81, '10.1.0.2'\nproxy:\n  www:\n    listen: 10.0.0.2:80\n    backends: 10.0.0.1:81\n",
		},
		"an address that it has checked before": {
			file: web + "    check: tcp_check 81, '10.0.0.1'\n", earlier: web + "    check: tcp_check 80, '10.0.0.1'\n", want: web + "    check: tcp_check 81, '10.0.0.1'\n",
		},
		"a list of hosts": {file: web + "    check: /bin/first 10.0.0.1 10.0.0.3\n", want: web + "    check: /bin/first 10.0.0.1 10.0.0.3\n"},
		"the interface of a virtual IP": {
			file: web + "    vip: [10.0.0.100/24 exact, 10.0.0.101/24]\n", earlier: web + "    vip: 10.0.0.100/24 eth1\n",
			want: web + "    vip: [10.0.0.100/24 eth1 exact, 10.0.0.101/24]\n",
		},
		"braces": {
			file: "alias: [{name: web, txt: 'a # b'}] # the shop\n", earlier: "aliases: web,60,backup\n",
			want: "# the shop\nalias:\n  -\n    name: web\n    txt: \"a # b\"\n    priority: backup\n",
		},
		"an anchor of two services": {
			file:    "alias:\n  - &all\n    name: web\n  - <<: *all\n    name: mail\n",
			earlier: web + "    weight: 5\n",
			want:    "alias:\n  -\n    name: web\n    weight: 5\n  -\n    name: mail\n",
		},
	} {
		host := Host{Earlier: []byte(c.earlier), Own: addresses("10.0.0.2", "10.1.0.2")}
		host.Peers = [][]netip.Addr{addresses("10.0.0.1"), host.Own, addresses("10.0.0.3")}
		if got := string(Fit(File{Text: []byte(c.file), Base: []byte(c.base)}, host)); got != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, c.want)
		}
	}
}

func TestNew(t *testing.T) {
	for _, saved := range []string{"port: 0\n", "\ufeffport: 0\r\n", "port: 0", "\xff\xfep\x00o\x00r\x00t\x00:\x00 \x000\x00"} {
		if f, err := New("git/dns.yml", []byte(saved)); err != nil || f.Name != "dns.yml" || string(f.Text) != "port: 0\n" {
			t.Errorf("%q: got %s %q, %v", saved, f.Name, f.Text, err)
		}
	}
	for _, c := range []struct{ path, text, want string }{
		{"web.txt", "port: 0\n", "end with .yml"},
		{"web.yml", "# nothing\n", "has no keys"},
		{"web.yml", "port: 0\nport: 1\n", "web.yml:2:1"},
	} {
		if _, err := New(c.path, []byte(c.text)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %q: got %v, want %q", c.path, c.text, err, c.want)
		}
	}
}

// FuzzFit: a host gets YAML, and the file itself if it has nothing to keep.
func FuzzFit(f *testing.F) {
	f.Add("alias:\n  - name: web\n    vip: 10.0.0.100/24\n", "alias: [{name: web, rank: 1}]\nhost: 10.0.0.1\n")
	f.Add("proxy: [a]\nalias: {é: 1}\n", "proxy: {a: }\nalias: ',,'\nport: 1\nlog-level: x\n")
	f.Fuzz(func(t *testing.T, text, earlier string) {
		file, err := New("web.yml", []byte(text))
		if err != nil {
			return
		}
		ContentsOf(file.Text)
		if got := Fit(file, Host{}); string(got) != string(file.Text) {
			t.Errorf("a host without a file got\n%s", got)
		}
		if _, err := New("web.yml", []byte(earlier)); err != nil {
			return
		}
		got := Fit(file, Host{Earlier: []byte(earlier)})
		var report tree.Report
		if report.Parse(tree.NewSource("", 0, got)) == nil {
			t.Errorf("%v:\n%s", report.Errors(), got)
		}
	})
}
