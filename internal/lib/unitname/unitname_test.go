package unitname

import (
	"strings"
	"testing"
)

func TestFull(t *testing.T) {
	for name, want := range map[string]string{
		"nfs-server": "nfs-server.service", "php8.2-fpm": "php8.2-fpm.service", "drbd-promote@r0": "drbd-promote@r0.service",
		`srv-my\x2ddata.mount`: `srv-my\x2ddata.mount`, "-.mount": "-.mount",
		"": "", "a*": "", "a b": "", "/srv": "", "a@": "", "a\n": "", strings.Repeat("a", 250): "",
	} {
		if got, ok := Full(name); ok != (want != "") || ok && got != want {
			t.Errorf("%q: %q, %t", name, got, ok)
		}
	}
}
