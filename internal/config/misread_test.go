package config

import (
	"errors"
	"strings"
	"testing"
)

// A value that would be misread is a mistake with its place. A start reports it, and goes on as it always did.
func TestMisread(t *testing.T) {
	const empty, constant = "has no value", "is no switch"
	for _, c := range []struct{ key, value, why string }{
		{"alias.check", "", empty}, {"alias.follow", "", empty}, {"alias.client-check", "", empty}, {"proxy.check", "", empty},
		{"alias.fence", "", empty}, {"alias.exclusive", "~", empty}, {"alias.exclusive", "true, postgres: {data: /srv/db, key: ~}", empty},
		{"allow-query", "", empty}, {"allow-recursion", "", empty}, {"allow-transfer", "", empty}, {"allow-http", "", empty},
		{"allow-query", `""`, "is empty"},
		{"alias.client-check", "true, vip: 10.0.0.100/24", constant}, {"alias.follow", "false", constant},
		{"alias.check", "not false", constant}, {"proxy.check", "true", constant},
	} {
		file := []byte(fileWith(c.key, c.value))
		_, err := Parse("f", file, testOptions())
		if list, _ := errors.AsType[Errors](err); len(list) != 1 || !strings.HasPrefix(list[0].Message, c.why) || list[0].Line == 0 {
			t.Errorf("%s\ngot %v, want %q", file, err, c.why)
			continue
		}
		opts := testOptions()
		opts.Starting = true
		started, failed := Parse("f", file, opts)
		if failed != nil {
			t.Errorf("%s\nstops a start: %v", file, failed)
			continue
		}
		if started.Misread() != err.Error() || !strings.Contains(Errors(started.Warnings).Error(), err.Error()) {
			t.Errorf("%s\na start reports %q, and warns of %q", file, started.Misread(), started.Warnings)
		}
		opts.Starting, opts.Running = false, true
		if _, err := Parse("handed over", started.YAML(), opts); err != nil {
			t.Errorf("%s\nthe next daemon cannot take over: %v", file, err)
		}
	}
}

// A check that picks a role has to say what it expects of the certificate of another host.
func TestRoleNeedsChoiceOfCertificate(t *testing.T) {
	const login = "tls=true, password='hunter2'"
	const role = "redis_check role='master', " + login
	listener := func(backends, check string) string {
		return "proxy: {db: {listen: '127.0.0.1:7000', backends: [" + backends + "], check: \"" + check + "\"}}"
	}
	const others = "'10.0.0.1:6379', '10.0.0.2:6379'"
	for text, isRefused := range map[string]bool{
		listener(others, role):                                                               true,
		listener(others, role+", insecure=true"):                                             false,
		listener(others, role+", insecure=false"):                                            false,
		listener(others, role+", name='db.example'"):                                         false,
		listener(others, "redis_check "+login):                                               false,
		listener(others, "redis_check role='master', tls=true"):                              false,
		listener("'10.0.0.1:6379', '127.0.0.1:6380'", role):                                  false,
		`alias: [{name: db, follow: "sentinel_check 'db', host='10.0.0.2', ` + login + `"}]`: true,
		`alias: [{name: db, follow: "sentinel_check 'db', ` + login + `"}]`:                  false,
		`alias: [{name: db, check: "` + role + `, host='redis.example'"}]`:                   true,
		"alias: db\n" + `health-check: {db: {script: "` + role + `, host='10.0.0.2'"}}`:      true,
	} {
		file := []byte(text + "\nauth-key: 0123456789abcdef\nhost: 10.0.0.1, web-01\n")
		_, err := Parse("f", file, testOptions())
		if (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), "Add insecure=true") {
			t.Errorf("%s\ngot %v", text, err)
		}
		opts := testOptions()
		opts.Starting = true
		started, err := Parse("f", file, opts)
		if err != nil {
			t.Errorf("%s\nstops a start: %v", text, err)
			continue
		}
		opts.Starting, opts.Running = false, true
		next, err := Parse("handed over", started.YAML(), opts)
		if err != nil || (started.Misread() != "") != isRefused || (next.Misread() != "") != isRefused {
			t.Errorf("%s\na start reports %q, and the next daemon not the same: %v", text, started.Misread(), err)
		}
	}
}

func TestEmptyFlagRemovesProtection(t *testing.T) {
	opts := testOptions()
	opts.Flags = []Flag{{Key: "allow-query"}}
	if c, err := Parse("f", []byte(fileWith("allow-query", "10.0.0.0/8")), opts); err != nil || c.AllowQuery != nil {
		t.Errorf("got %v, %v", c, err)
	}
}
