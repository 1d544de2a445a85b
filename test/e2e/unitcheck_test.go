package e2e

import (
	"strings"
	"testing"
)

// TestHungUnit sets up two hosts with murakumo init. nginx stands still and is restarted. Then an operator stops it during a pause.
func TestHungUnit(t *testing.T) {
	parallel(t)
	l := newUnitLab(t)
	const initApp = "murakumo init --log-path /var/log/murakumo/log --service app --vip " + vip + "/24 "
	if wrong := contains(l.active.try(initApp+"--unit postgresql"), "only groups other units, and its state does not show whether they run. Give --unit those that you need: postgresql@"); wrong != "" {
		t.Fatal(wrong)
	}
	out := l.active.shell(t, initApp+"--unit disk,cache,nginx --check 'http_get /'")
	_, join, _ := strings.Cut(out, "On the next host, run:\n\n")
	join, _, _ = strings.Cut(join, "\n")
	l.standby.shell(t, join+" --log-path /var/log/murakumo/log")
	l.noted(t, starts(l.active))
	l.isWhole(t)

	server := func(verb, unit string) string { return l.active.Name + " " + verb + " " + unit + " with the address" }
	l.active.shell(t, "systemctl kill --signal=STOP nginx")
	l.noted(t, []string{server("stop", "nginx"), server("stop", "cache"), server("start", "cache"), server("start", "nginx")})
	l.standby.prints(t, "mrkmctl why app --since 1h --story", "its unit-check fails")

	l.standby.shell(t, "mrkmctl pause app")
	l.active.shell(t, "systemctl stop nginx")
	l.standby.prints(t, "mrkmctl why app", "Murakumo does not start it during the pause")
	l.standby.prints(t, "mrkmctl move app", "app is paused")
	l.standby.shell(t, "mrkmctl resume app")
	l.noted(t, []string{server("stop", "nginx"), server("start", "nginx")})
}
