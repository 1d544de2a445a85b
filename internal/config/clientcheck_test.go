package config

import "testing"

func TestMoveWhenUnreached(t *testing.T) {
	for keys, want := range map[string]string{
		"":                           "moves",
		"move-when-unreached: false": "stays",
		"exclusive: true":            "stays",
		"follow: tcp_check 80":       "stays",
		"exclusive: true, move-when-unreached: true":      "moves",
		"follow: tcp_check 80, move-when-unreached: true": "is refused",
	} {
		const head = "auth-key: /etc/murakumo.key\nhost: 10.0.0.1\narbiter: {voters: [10.0.0.1, 10.0.0.2, 10.0.0.3]}\n"
		cfg, err := Parse("f", []byte(head+"alias:\n  - {name: web, vip: 10.0.0.100/24, client-check: tcp_check 80, "+keys+"}\n"), testOptions())
		got := "stays"
		if err != nil {
			got = "is refused"
		} else if cfg.Duties[0].MoveWhenUnreached {
			got = "moves"
		}
		if got != want {
			t.Errorf("with %q, it %s: %v", keys, got, err)
		}
	}
}
