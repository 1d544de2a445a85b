package config

import (
	"fmt"
	"strings"
	"testing"
)

// Files that somebody put into the folder of the parts for nothing are named; backups are not.
func TestIgnoredParts(t *testing.T) {
	cfg, warnings := loadParts(t, map[string]string{
		"/m.yml": minimal, "used.yml": "port: 5353\n", "web.YML": "port: 1\n", "web.yml.txt": "port: 1\n", "db.conf": "",
		"web.yml~": "", ".web.yml.swp": "", "web.yml.bak": "", "web.yml.old2": "", "web.yml.dpkg-dist": "", "web.yml.rpmnew": "", "README": "",
	})
	const why = ": is ignored: only files whose names end with .yml or .yaml belong to the configuration"
	if want := "m.d/db.conf" + why + "\nm.d/web.YML" + why + "\nm.d/web.yml.txt" + why; warnings != want || cfg.Port != 5353 {
		t.Errorf("got\n%s\nwant\n%s", warnings, want)
	}
}

// A hook that cannot start is a mistake, but the daemon of a host that had it before an upgrade starts.
func TestStartWithABrokenHook(t *testing.T) {
	text := []byte(minimal + "alias: {name: db, on-activate: /srv/windows}\n")
	if _, err := Parse("f", text, testOptions()); err == nil || !strings.Contains(err.Error(), "line ends of Windows") {
		t.Errorf("a check of the file: %v", err)
	}
	opts := testOptions()
	opts.Starting = true
	cfg, err := Parse("f", text, opts)
	if err != nil || len(cfg.Warnings) != 1 || !strings.Contains(cfg.Warnings[0].String(), "line ends of Windows") {
		t.Errorf("a start: %+v, %v", cfg, err)
	}
}

func TestMoreAliasesThanTried(t *testing.T) {
	text := minimal + "alias:\n"
	for i := range triedDuties + 2 {
		text += fmt.Sprintf("  - {name: s%d, vip: 10.9.%d.%d/16 eth0}\n", i, i/250, 1+i%250)
		if i < triedDuties-1 {
			continue
		}
		cfg, err := Parse("f", []byte(text), testOptions())
		if err != nil {
			t.Fatal(err)
		}
		if got, want := strings.Count(Errors(cfg.Warnings).Error(), "than were tried"), min(1, i+1-triedDuties); got != want {
			t.Errorf("%d aliases: %d warnings, want %d", i+1, got, want)
		}
	}
}
