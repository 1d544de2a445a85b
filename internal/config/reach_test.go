package config

import (
	"fmt"
	"testing"
)

func TestProbedPorts(t *testing.T) {
	const vip, listener = "vip: 10.0.0.100/24, ", "\nproxy: {front: {backends: '10.0.0.9:80', listen: "
	for text, want := range map[string]string{
		vip + "check: http_get /}":                                                "[80] moves",
		vip + "check: tcp_check 80, exclusive: true}":                             "[80] stays",
		vip + "check: tcp_check 80, move-when-unreached: false}":                  "[] stays",
		vip + "follow: tcp_check 80}":                                             "[] stays",
		vip + "check: 'tcp_check 80, \"10.0.0.9\"'}":                              "[] moves",
		vip + "check: dns_check \"web\"}":                                         "[] moves",
		vip + "units: app.service, unit-check: tcp_check 80}":                     "[] moves",
		vip + "ttl: 5}" + listener + "'0.0.0.0:443'}}":                            "[443] moves",
		vip + "ttl: 5}" + listener + "'10.0.0.100:443'}}":                         "[] moves",
		"dns: active, check: tcp_check 80}":                                       "[80] moves",
		"on-activate: attach_if, check: tcp_check 80}":                            "[] stays",
		vip + "check: tcp_check 80, exclusive: true, move-when-unreached: false}": "[] stays",
	} {
		const head = "auth-key: /etc/murakumo.key\nhost: 10.0.0.1\narbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.3]}\n"
		cfg, err := Parse("f", []byte(head+"alias:\n  - {name: web, "+text+"\n"), testOptions())
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		var probed []uint16
		for _, e := range cfg.Exposures() {
			probed = append(probed, e.Probed...)
		}
		if got := fmt.Sprint(probed, " ", map[bool]string{true: "moves", false: "stays"}[cfg.Duties[0].MoveWhenUnreached]); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
