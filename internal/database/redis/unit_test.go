package redis

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
)

// TestRevive: a daemon that has never seen the server run starts a failed unit only if that is the
// one unit of this server, and the server will be a replica.
func TestRevive(t *testing.T) {
	const replica = "port 1\nreplicaof 127.0.0.1 0\n"
	const server = "/usr/bin/redis-server $config --daemonize no"
	for _, c := range []struct {
		name, config string
		commands     []string // of all units, which have failed
		want         string
	}{
		{name: "its unit", config: replica, commands: []string{"/usr/bin/redis-server /etc/hosts", server}, want: "unit1"},
		{name: "it would be a primary", config: "port 1\n", commands: []string{server}},
		{name: "two units", config: replica, commands: []string{server, "/usr/bin/valkey-server $config"}},
		{name: "another program", config: replica, commands: []string{"/usr/bin/backup $config"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			var units string
			for i, command := range c.commands {
				units += fmt.Sprintf("Id=unit%d\nExecStart={ path=/p ; argv[]=%s ; pid=0 }\n\n", i, command)
			}
			ok(t, os.WriteFile(dir+"/redis.conf", []byte(c.config), 0o600))
			ok(t, os.WriteFile(dir+"/systemctl", fmt.Appendf(nil, `#!/bin/sh
config=%[1]s/redis.conf
case "$*" in
*ExecStart*) echo "%[2]s" ;;
show*) shift 3; printf 'Id=%%s\nActiveState=failed\n\n' "$@" ;;
restart*) for unit; do :; done; echo $unit >%[1]s/started ;;
esac
`, dir, units), 0o755))
			t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
			o := database.ServerOptions{ConfigFile: dir + "/redis.conf", Log: slog.New(slog.DiscardHandler)}
			newController(o).unit.revive(t.Context())
			started, _ := os.ReadFile(filepath.Join(dir, "started")) // missing: none
			if got := strings.TrimSpace(string(started)); got != c.want {
				t.Errorf("started %q, want %q", got, c.want)
			}
		})
	}
}
