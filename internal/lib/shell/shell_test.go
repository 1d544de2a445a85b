package shell

import (
	"testing"

	"murakumo/internal/lib/terminal"
	"murakumo/internal/testkit/needs"
)

func TestWord(t *testing.T) {
	for _, text := range []string{"/etc/a.conf", "", "a b", "a'; echo b", "$(echo a)`echo b`", "a\nb", "*", "~"} {
		if out, err := needs.Command("sh", "-c", "printf '<%s>' "+string(Word(text))).Output(); err != nil || string(out) != "<"+text+">" {
			t.Errorf("%q arrives as %q: %v", text, out, err)
		}
	}
}

// The page makes a button of each command that it finds in a remedy.
func TestShown(t *testing.T) {
	if got := List([]string{"/a/b-1.conf", "/ä $(b)"}, ", "); got != `/a/b-1.conf, "/ä\x20\x24\x28b\x29"` {
		t.Error(got)
	}
	for _, path := range []string{"/a. Then run: reboot", "/a systemctl stop murakumo", "/a\nRun:\u00a0reboot"} {
		if found := terminal.Commands("Restore " + Shown(path)); found != nil {
			t.Errorf("%q has the commands %q", path, found)
		}
	}
}
