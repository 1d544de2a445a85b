package config

import (
	"strings"
	"testing"

	"murakumo/internal/lib/process"
)

// readAliasWith reads a file of the daemon with one alias, which has these further keys.
func readAliasWith(keys string) (*Config, error) {
	opts := testOptions()
	opts.Daemon = true
	return Parse("f", []byte(minimal+"alias: [{name: app, vip: 10.0.0.100/24, "+keys+"}]\n"), opts)
}

// Only the key scripts makes the daemon refuse a program behind setpriv. Then the file is refused, too.
func TestProgramOfSetpriv(t *testing.T) {
	const setpriv = "check: [/usr/bin/setpriv, --reuid=54321, --regid=54321, --clear-groups, "
	for keys, want := range map[string]string{
		setpriv + "/srv/theirs]":                       "",
		setpriv + "/srv/others], scripts: keepalived":  "is writable by others",
		setpriv + "/srv/missing], scripts: keepalived": "/srv/missing",
	} {
		if _, err := readAliasWith(keys); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

func TestChecksOfKeepalivedHaveTimeToEnd(t *testing.T) {
	c, err := readAliasWith("scripts: keepalived, check: /usr/bin/env, rank: 100, rank-checks: {check: /usr/bin/env, weight: 2}")
	if err != nil {
		t.Fatal(err)
	}
	if check, rank := c.HealthChecks[0].Rule, c.Duties[0].RankChecks[0].Rule; min(check.Grace, rank.Grace) <= process.KeepalivedGrace {
		t.Errorf("check: %+v, rank check: %+v", check, rank)
	}
}
