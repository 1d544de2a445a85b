package keepalived

import (
	"fmt"
	"os"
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
	for how, command := range map[string]string{"reload": "kill -HUP $(cat /run/murakumo.pid)", "restart": "murakumo -c /etc/murakumo.yml -d restart"} {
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
			a.sh("sed -i.new 's/ exact//' /etc/murakumo.yml")
			l.play(f.events[0])
			hasOnly("10.0.0.100/32")
			l.connect("10.0.0.100:" + namePort)
			a.sh("cat /etc/murakumo.yml.new >/etc/murakumo.yml; " + command)
			hasOnly("10.0.0.100/24")
			if got := request(l.client, "\n"); got != "an answer: a" {
				t.Errorf("the client gets %s", got)
			}
		})
	}
}
