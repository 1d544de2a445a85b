package keepalived

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// weighted returns a file whose notify script gets the present rank.
func weighted(text string) string {
	return "vrrp_script s {\nscript /bin/true\nweight 2\n}\n" + instanceWith("track_script { s }\n"+text)
}

// A script that another user can change blocks, also if a shell will run it.
func TestUnsafeScripts(t *testing.T) {
	host := testHost
	host.Examine = func(command []string) error {
		if command[0] == "/home/bob/n" {
			return errors.New("belongs to bob")
		}
		return nil
	}
	for text, blocked := range map[string]bool{
		"notify /home/bob/n":                                     true,
		"notify_master /home/bob/n\nnotify /bin/true":            true,
		`notify_master "sh -c '/home/bob/n up >/dev/null 2>&1'"`: true,
		`notify_master "sh -c 'true && A=1 exec /home/bob/n'"`:   true,
		`notify_master "echo 'a; /home/bob/n' | logger"`:         false,
		"notify /home/bob/n nobody":                              false,
	} {
		if tr := translateText(weighted(text), host); tr.Blocked() != blocked {
			t.Errorf("%s: got %v", text, tr.Remarks)
		}
	}
}

// The scripts of a hook stay words of it, where the daemon examines them.
func TestScriptsStayWords(t *testing.T) {
	const rest, asNobody = ` INSTANCE i MASTER "$MURAKUMO_RANK"`, "/usr/bin/setpriv --reuid=nobody --regid=nogroup --clear-groups"
	const both, apart = "exec 3>&1; ", " </dev/null >&3 3>&-"
	for text, want := range map[string][]string{
		"notify /n":                          {"/bin/sh", "-c", `exec "${1}"` + rest, "sh", "/n"},
		"notify /n nobody":                   append(strings.Fields(asNobody), "/bin/sh", "-c", `exec "${1}"`+rest, "sh", "/n"),
		"notify_master /m\nnotify /n":        {"/bin/sh", "-c", both + `"${1}"` + apart + ` | "${2}"` + rest + apart, "sh", "/m", "/n"},
		"notify_master /m nobody\nnotify /n": {"/bin/sh", "-c", both + asNobody + " /m" + apart + ` | "${1}"` + rest + apart, "sh", "/n"},
	} {
		cfg, err := parse(translateText(weighted(text), testHost))
		if err != nil {
			t.Fatal(err)
		}
		if got := []string(cfg.Duty("i").OnActivate); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
