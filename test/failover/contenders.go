package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"murakumo/test/lab"
)

// contender writes the configuration of a host and returns the command to run.
type contender func(h *host) []string

var contenders = map[string]contender{
	"murakumo": func(h *host) []string { return h.murakumo("") },
	// The three keys of docs/failover.md.
	"murakumo-fast": func(h *host) []string {
		return h.murakumo("\n    interval: 0.1\n    timeout: 0.3\n    takeover-after: 0.4")
	},
	"murakumo-exclusive": (*host).exclusive,
	"keepalived":         (*host).keepalived,
}

var murakumo string // the program

func (h *host) murakumo(keys string) []string {
	if h.site.hangs && h == h.site.hosts[1] {
		hook := h.Write("hook", "#!/bin/sh\nexec sleep 60\n")
		lab.Must(os.Chmod(hook, 0o700))
		keys += "\n    on-activate: " + hook
	}
	vips, check := []string{vip + "/24"}, "tcp_check 8080"
	if h.site.networks {
		vips = append(vips, secondVIP+"/24")
	}
	if h.site.program {
		check = self() + " check"
	}
	return h.Murakumo(murakumo, fmt.Sprintf(`alias:
  - name: db
    vip: [%s]
    check: %s%s`, strings.Join(vips, ", "), check, keys))
}

// exclusive has the arbiter on both hosts and on the client's.
func (h *host) exclusive() []string {
	const arbiter = "\narbiter:\n  voters: [10.77.0.1, 10.77.0.2, 10.77.0.9]"
	if l := h.site; !l.votes {
		l.votes = true
		l.client.Start(l.client.Murakumo(murakumo, arbiter)...)
	}
	return h.murakumo("\n    exclusive: true" + arbiter)
}

// keepalived has the defaults of its manual: advertisements and checks every second.
func (h *host) keepalived() []string {
	state, priority := "MASTER", 150
	if h == h.site.hosts[1] {
		state, priority = "BACKUP", 100
	}
	second := ""
	if h.site.networks {
		second = fmt.Sprintf(`vrrp_sync_group both {
  group { db second }
}
vrrp_instance second {
  state %s
  interface eth1
  virtual_router_id 52
  priority %d
  advert_int 1
  virtual_ipaddress { %s/24 dev eth1 }
  track_script { service }
}
`, state, priority, secondVIP)
	}
	return h.Keepalived(fmt.Sprintf(`global_defs {
  router_id %s
  script_user root
  max_auto_priority
}
vrrp_script service {
  script "%s check"
  interval 1
  timeout 1
  fall 1
  rise 1
}
vrrp_instance db {
  state %s
  interface eth0
  virtual_router_id 51
  priority %s
  advert_int 1
  virtual_ipaddress { %s/24 dev eth0 }
  track_script { service }
}
%s`, h.Name, self(), state, strconv.Itoa(priority), vip, second))
}
