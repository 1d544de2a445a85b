package program

import (
	"os"
	"testing"

	"murakumo/internal/testkit/needs"
)

// An error has a command only for a file that no other user can exchange for another one.
func TestRepair(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	setUp := needs.Command("sh", "-ec", `mkdir -m 755 home; mkdir -m 1777 tmp; mkdir -m 775 group; chgrp 7 group
		touch own theirs 'a;b' home/a tmp/own tmp/theirs group/a
		ln -s own link; ln -s own their-link; ln -s home/a into-home; ln -s loop loop
		chown -h 7 home theirs their-link tmp/theirs`)
	setUp.Dir = dir
	if out, err := setUp.CombinedOutput(); err != nil || os.Chmod(dir, 0o755) != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, word := range map[string]string{
		"own": dir + "/own", "theirs": dir + "/theirs", "link": dir + "/link", "home": dir + "/home", "tmp/own": dir + "/tmp/own", "a;b": "'" + dir + "/a;b'",
		"home/a": "", "tmp/theirs": "", "group/a": "", "their-link": "", "into-home": "", "loop": "", "missing": "",
	} {
		want := ""
		if word != "" {
			want = ": chown root " + word
		}
		if got := (Rules{}).Repair("chown root", dir+"/"+name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	if got := (Rules{ForeignPath: true}).Repair("chown root", dir+"/own"); got != "" {
		t.Errorf("a path that another user has chosen: %q", got)
	}
}
