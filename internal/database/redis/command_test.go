package redis

import (
	"errors"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/program"
	"murakumo/internal/testkit/needs"
)

// murakumo init finds the server that the package of Debian has set up.
func TestConfigs(t *testing.T) {
	needs.Root(t)
	if found := Configs(); len(found) != 1 || found[0] != "/etc/redis/redis.conf" {
		t.Errorf("%q", found)
	}
}

// The program sets a cluster up, and moves the primary.
func TestCommand(t *testing.T) {
	t.Parallel()
	try := func(r *redis, call string) (string, error) {
		return program.Serve(t.Context(), func(o database.ServerOptions) program.Controller {
			o.ConfigFile = r.config
			return commandController{newController(o)}
		}, func(name string) (string, bool) {
			return map[string]string{"MURAKUMO_ADDRESS": r.host}[name], true
		}, strings.Fields(call))
	}
	call := func(r *redis, call string) string {
		t.Helper()
		out, err := try(r, call)
		ok(t, err)
		return out
	}
	shows := func(r *redis, pattern string) {
		t.Helper()
		want := regexp.MustCompile(pattern)
		ok(t, needs.Poll(func() error {
			if out := call(r, "status"); !want.MatchString(out) {
				return errors.New(out)
			}
			return nil
		}))
	}
	all := newRedis(t, 2, "appendonly yes")
	first, second := all[0], all[1]
	shows(first, `^primary empty 0\n`)
	call(first, "promote 1:data:")
	call(second, "halt")
	call(second, "follow "+first.host)
	shows(second, `^replica 1:data: \d+ 127.0.9.1\n`)
	shows(first, `^primary 1:data: \d+\n127.0.9.2 \d+\n`)
	call(first, "confirm 1 "+second.host)
	call(first, "promote 1:data:") // it names no replicas
	first.want("min-replicas-to-write\n1", "CONFIG", "GET", "min-replicas-to-write")
	first.want("OK", "SET", "a", strings.Repeat("x", storeOffsetAfter))
	call(first, "status")
	first.want("3", "EXISTS", "murakumo:timeline", "murakumo:place", "murakumo:time")

	call(first, "demote planned")
	was, _, _ := strings.Cut(call(first, "halt"), "\n")
	if is, _, _ := strings.Cut(call(second, "halt"), "\n"); is != was {
		t.Errorf("the replica is at %s, and the primary was at %s", is, was)
	}
	call(second, "promote 2:data:1@300 1 "+first.host)
	shows(second, `^primary 2:data:1@300 \d+\n`)
	second.want("min-replicas-to-write\n1", "CONFIG", "GET", "min-replicas-to-write")

	second.want("OK", "CONFIG", "SET", "maxclients", "5")
	second.fill()
	if out, err := try(second, "status"); err != nil || !regexp.MustCompile(`^busy .*\nuptime `).MatchString(out) {
		t.Errorf("with too many clients: %q, %v", out, err)
	}
	call(second, "demote now")
	second.wantKilled()
	_, err := try(second, "status")
	fails(t, err, "nothing responds")
	first.signal(syscall.SIGSTOP)
	_, err = try(first, "halt")
	fails(t, err, "was killed")
	first.wantKilled()
	_, err = try(first, "promote")
	fails(t, err, "unknown call")
}
