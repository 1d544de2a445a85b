package main

import "fmt"

// contenders write the configuration of a host, and return the command to run.
var contenders = map[string]func(h *host) []string{
	"keepalived": (*host).keepalived,
	"murakumo":   func(h *host) []string { return h.murakumo("") },
	// The three keys of docs/services/failover.md.
	"murakumo-fast": func(h *host) []string {
		return h.murakumo("\n    interval: 0.1\n    timeout: 0.3\n    takeover-after: 0.4")
	},
}

func (h *host) murakumo(keys string) []string {
	check := fmt.Sprintf("tcp_match %s, nil, '%s'", port, greeting)
	if h.trial.fault.program {
		check = self() + " check"
	}
	if h.trial.fault.isTested {
		keys += "\n    client-check: " + check
	}
	return h.Murakumo(*murakumo, fmt.Sprintf(`alias:
  - name: web
    vip: %s/24
    check: %s%s`, vip, check, keys))
}

// keepalived has its default times: an advertisement and a check each second, and one failure counts.
// With nopreempt it does not fail back, like Murakumo. Without vrrp_higher_prio_send_advert, the one of
// two masters that stays may not announce the address, and the client waits until its ARP entry expires.
func (h *host) keepalived() []string {
	priority := 100
	if h.Name == hostNames[0] {
		priority = 150
	}
	return h.Keepalived(fmt.Sprintf(`global_defs {
  router_id %s
  script_user root
  max_auto_priority
  vrrp_higher_prio_send_advert true
}
vrrp_script service {
  script "%s check"
  interval 1
  timeout 1
  fall 1
  rise 1
}
vrrp_instance web {
  state BACKUP
  nopreempt
  interface eth0
  virtual_router_id 51
  priority %d
  advert_int 1
  virtual_ipaddress { %s/24 dev eth0 }
  track_script { service }
}
`, h.Name, self(), priority, vip))
}
