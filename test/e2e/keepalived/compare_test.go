package keepalived

import (
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestComparison: the change-over stops while keepalived does something else than the translation, and goes on when that is mended.
func TestComparison(t *testing.T) {
	needs.Program(t, "keepalived", "keepalived")
	t.Parallel()
	const conf = "/etc/keepalived/keepalived.conf"
	l := newLab(t, parseFile([]byte(`-- keepalived.conf --
vrrp_script parent {
    script /etc/keepalived/parent
    timeout 30
    user root
}
vrrp_script standby {
    script /usr/bin/false
    timeout 30
    user root
}
vrrp_instance web {
    interface eth0
    virtual_router_id 51
@main priority 150
    virtual_ipaddress {
        10.0.0.100/24
    }
    track_script {
        standby
        parent
    }
}
-- parent --
#!/bin/sh
test -e /run/mended || grep -q ^keep /proc/$PPID/comm
`)))
	h := l.hosts[0]
	h.boot("")
	h.sh(strings.Replace(keepalived.start, "--vrrp", "--vrrp -i main", 1))
	h.sh("until grep -q 'parent) succeeded' /run/started && grep -q 'standby) failed' /run/started; do sleep 0.1; done")
	refuses := func(command, want string) {
		t.Helper()
		if out, err := h.try(command, ""); err == nil || !strings.Contains(out, want) {
			t.Fatalf("%s has to fail with %q, got %v:\n%s", command, want, err, out)
		}
		h.sh("kill -0 $(cat /run/keepalived.pid) && test ! -e /run/murakumo.pid")
	}

	h.sh("sed 's/priority 150/priority 120/' " + conf + " >/run/edited; cp " + conf + " /run/loaded; cp /run/edited " + conf)
	refuses("murakumo init --from "+conf, "priority: it has 150, and the translation has 120")
	h.sh("test ! -e /etc/murakumo.yml; cp /run/loaded " + conf)

	commands := switchLine.FindStringSubmatch(h.sh("murakumo init --from " + conf))[1]
	h.sh("grep 'rank: 150' /etc/murakumo.yml")
	refuses(commands, "passes under keepalived, and fails here: /etc/keepalived/parent")
	h.sh("touch /run/mended; " + commands)
	h.sh("mrkmctl list web")
}
