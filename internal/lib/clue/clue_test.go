package clue

import (
	"strings"
	"testing"
)

func TestIn(t *testing.T) {
	for line, want := range map[string]string{
		`unknown directive "hunter2" in /etc/web/site.conf:12`:                              "/etc/web/site.conf:12",
		`cannot load "/etc/ssl/a.pem": No such file or directory: fopen(/etc/ssl/a.pem, r)`: "/etc/ssl/a.pem, no such file or directory",
		`bind() to 0.0.0.0:80 failed (98: Address already in use)`:                          "address already in use",
		`parsing [/etc/lb.cfg:3] : password hunter2`:                                        "/etc/lb.cfg:3",
		`/mnt/a: /dev/b is not /dev/c.`:                                                     "/mnt/a, /dev/b",
		`cannot reach https://me:hunter2@example.org/run/hunter2`:                           "",
		`10.0.0.9 "GET /home/of/a/client HTTP/1.1" 404`:                                     "",
		`"get /home/of/a/client x HTTP/1.1" 400 "/etc/chosen"`:                              "",
		`cannot start HTTP/1.1: open /etc/a.pem`:                                            "/etc/a.pem",
		`cannot start HTTP/2: open /etc/a.pem`:                                              "/etc/a.pem",
		`wrong key "/hunter2/abc+="`:                                                        "",
		`cannot open /var/lib/a.db?password=hunter2`:                                        "/var/lib/a.db",
		"cannot open /etc/" + strings.Repeat("a", maxPath):                                  "",
	} {
		if got := strings.Join(In(line), ", "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
