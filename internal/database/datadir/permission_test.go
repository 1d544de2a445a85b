package datadir

import (
	"strings"
	"testing"

	"murakumo/internal/lib/shell"
	"murakumo/internal/testkit/needs"
)

// TestClosed: the fault names what the owner of a server may not read. Its remedy has no path, because the
// owner can make that any file.
func TestClosed(t *testing.T) {
	for _, c := range []struct {
		name, damage string // in the directory of all
		path, closed string
	}{
		{"a file of the owner", "install -o nobody -m 0 /dev/null root/a", "root/a", "root/a"},
		{"a folder above", "touch root/empty/a; chmod 770 root", "root/empty/a", "root"},
		{"a link of the owner to root's", "install -m 600 /dev/null root/a; ln -s ../root/a home/a", "home/a", "root/a"},
		{"a name that a shell would run", `install -m 600 /dev/null "root/a'; exit 1"`, "root/a'; exit 1", "root/a'; exit 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLinked(t)
			all := strings.TrimSuffix(l.home, "home")
			l.must(needs.Command("sh", "-ec", "cd "+string(shell.Word(all))+"; "+c.damage).Run())
			found := l.f.Owner.MissingPermission(all + c.path)
			if len(found) != 1 || found[0].Reason != "nobody may not read "+all+c.closed || strings.Contains(found[0].Remedy, "/") {
				t.Errorf("the fault is %+v", found)
			}
		})
	}
}
