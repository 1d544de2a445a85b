package keepalived

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestTranslateAgain: the active host has a file without exact, and gets one with it. Its clients notice nothing.
func TestTranslateAgain(t *testing.T) {
	needs.OnlySoak(t)
	needs.Program(t, "keepalived", "keepalived")
	t.Parallel()
	data, err := os.ReadFile("testdata/long/firewalls.txt")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../../docs/start/migration.md")
	documented := string(regexp.MustCompile(`murakumo init --force .*`).Find(page))
	if documented == "" {
		t.Fatalf("the manual has no command for that (%v)", err)
	}
	for how, change := range map[string]func(active, standby *host){
		"reload": func(active, _ *host) {
			active.sh("cat /etc/murakumo.yml.new >/etc/murakumo.yml; kill -HUP $(cat /run/murakumo.pid)")
		},
		"init": func(active, standby *host) {
			key, earlier := active.read("etc/murakumo.key"), active.read("etc/murakumo.yml")
			standby.sh(strings.Replace(documented, "OTHER-HOST", active.address, 1))
			active.sh(strings.Replace(documented, "OTHER-HOST", standby.address, 1))
			if active.read("etc/murakumo.key") != key || active.read("etc/murakumo.yml.old") != earlier {
				active.t.Error("the key or the earlier file is not kept")
			}
		},
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			f := parseFile(data)
			l := newLab(t, f)
			l.play(f.events[0])
			l.changeOver()
			a := l.host("a")
			hasOnly := func(prefix string) {
				l.must(needs.Poll(func() error {
					if out := a.sh("ip -oneline address show to 10.0.0.100"); strings.Count(out, "\n") != 1 || !strings.Contains(out, prefix) {
						return fmt.Errorf("a does not have only %s:\n%s", prefix, out)
					}
					return nil
				}))
			}
			for _, h := range l.hosts {
				h.sh("sed -i.new 's/ exact//' /etc/murakumo.yml")
			}
			l.play(f.events[0])
			hasOnly("10.0.0.100/32")
			l.connect("10.0.0.100:" + namePort)
			_, before := l.addresses()
			change(a, l.host("b"))
			hasOnly("10.0.0.100/24")
			l.catchUp()
			if _, takers := l.addresses(); slices.Contains(takers["10.0.0.100"][len(before["10.0.0.100"]):], "b") {
				t.Error("b has taken the address meanwhile")
			}
			if got := request(l.client, "\n"); got != "an answer: a" {
				t.Errorf("the client gets %s", got)
			}
		})
	}
}
