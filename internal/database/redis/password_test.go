package redis

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// stepsOfManual returns the commands that change the password of the default user, and those for the user admin.
func stepsOfManual(t *testing.T) (ofDefault, ofAdmin []string) {
	page, err := os.ReadFile("../../../docs/databases/redis.md")
	ok(t, err)
	_, section, _ := strings.Cut(string(page), "## Changing the password\n")
	section, _, _ = strings.Cut(section, "\n## ")
	first, second, _ := strings.Cut(section, "For the user `admin`")
	command := regexp.MustCompile(`(?m)^ {4,}\S.*`)
	return command.FindAllString(first, -1), command.FindAllString(second, -1)
}

// The steps of the manual change the password without a moment in which the server cannot be used. The new
// password outlives a restart, also if Redis has written the hash of the old one into its file.
func TestNewPassword(t *testing.T) {
	ofDefault, ofAdmin := stepsOfManual(t)
	admin := []string{"user default off", "user admin on >secret ~* &* +@all", "masteruser admin", "masterauth secret"}
	for name, c := range map[string]struct {
		user      string
		steps     []string
		rewritten bool
	}{
		"default": {"default", ofDefault, false}, "default after CONFIG REWRITE": {"default", ofDefault, true},
		"admin": {"admin", ofAdmin, false}, "admin after CONFIG REWRITE": {"admin", ofAdmin, true},
	} {
		t.Run(name, func(t *testing.T) {
			both(t, func(t *testing.T) {
				r := prepare(t, 1)[0]
				if r.user = c.user; c.user == "admin" {
					r.append(admin...)
				}
				r.start()
				r.choose()
				if c.rewritten {
					r.want("OK", "CONFIG", "REWRITE")
				}
				cli := needs.Program(t, "redis-cli", "redis-tools") + " -e -h " + r.host + " -p " + r.port + " --user " + r.user + " -a secret"
				here := strings.NewReplacer("redis-cli", cli, "/etc/redis/redis.conf", r.config, "NEW", "fresh", "OLD", "secret")
				for _, step := range c.steps {
					if out, err := needs.Command("sh", "-ec", here.Replace(step)).CombinedOutput(); err != nil {
						t.Fatalf("%s: %v: %s", step, err, out)
					}
					if s := r.poll(); !s.Writable {
						t.Errorf("after %s: %+v", step, s)
					}
				}
				wantOnlyNew := func(when string) {
					r.password = "secret"
					if answer := r.do("PING"); !strings.Contains(answer, "NOAUTH") {
						t.Errorf("%s, the old password gets %s", when, answer)
					}
					r.password = "fresh"
					r.poll()
				}
				wantOnlyNew("after the steps")
				r.kill()
				r.start() // it waits until the new password works
				wantOnlyNew("after a restart")
			})
		})
	}
}

// The primary is not to blame for a password that the file of this host lacks.
func TestFollowWithoutPassword(t *testing.T) {
	t.Parallel()
	all := newRedis(t, 2)
	all[1].append(`requirepass ""`)
	fails(t, all[1].calls().Follow(t.Context(), all[0].Self), all[1].config+" on this host has no password")
}
