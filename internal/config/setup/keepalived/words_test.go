package keepalived

import (
	"slices"
	"testing"
)

// A script gets the words that keepalived 2 passes. TestProbe in test/e2e/keepalived compares with the real one.
func TestWordsOfScripts(t *testing.T) {
	for text, want := range map[string][]string{
		`"/n http://h/?a=1&b=2 | x"`:     {"/n", "http://h/?a=1&b=2", "|", "x"},
		`"/n 'a b' \"c d\" \'e f\' ''"`:  {"/n", "a b", "c d", "e f", ""},
		`"/n a\\ b \. \\. \\\\. a\tb"`:   {"/n", "a b", ".", ".", `\.`, "a", "b"},
		`"/n \\x41\\102\\cA\\E '\\n' é"`: {"/n", "AB\x01\x1b", "\n", "é"},
		`/n root adm`:                    {"/usr/bin/setpriv", "--reuid=root", "--regid=adm", "--clear-groups", "/n"},
		`"/n it's"`:                      nil,
	} {
		tr := translateText(instanceWith("notify_master "+text+"\n"), testHost)
		if tr.Blocked() || want == nil {
			if !tr.Blocked() || want != nil {
				t.Errorf("%s: got the remarks %v", text, tr.Remarks)
			}
			continue
		}
		cfg, err := parse(tr)
		if err != nil {
			t.Fatal(err)
		}
		if d := cfg.Duty("i"); !slices.Equal(d.OnActivate, want) || !d.KeepalivedScripts {
			t.Errorf("%s: got %q, want %q, in:\n%s", text, d.OnActivate, want, tr.Text)
		}
	}
}

func TestUmaskOfTheFile(t *testing.T) {
	for _, mask := range []string{"022", "0x12", "IWGRP | IWOTH"} {
		cfg, err := parse(translateText("global_defs {\numask "+mask+"\n}\n"+instanceWith("notify_master /n\n"), testHost))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := cfg.Duty("i").OnActivate, []string{"/bin/sh", "-c", `umask 022; exec "$@"`, "sh", "/n"}; !slices.Equal(got, want) {
			t.Errorf("%s: got %q", mask, got)
		}
	}
}
