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
		if started.Misread() != err.Error() || !strings.Contains(strings.Join(started.Warnings, "\n"), err.Error()) {
			t.Errorf("%s\na start reports %q, and warns of %q", file, started.Misread(), started.Warnings)
		}
		opts.Starting, opts.Running = false, true
		if _, err := Parse("handed over", started.YAML(), opts); err != nil {
			t.Errorf("%s\nthe next daemon cannot take over: %v", file, err)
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
