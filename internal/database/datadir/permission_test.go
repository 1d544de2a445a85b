package datadir

import (
	"os"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestClosed: the command lets the owner of a server read a file, and gives away nothing that root
// has protected.
func TestClosed(t *testing.T) {
	for _, c := range []struct {
		name, damage string // in the directory of all
		path, closed string
		own          bool // afterwards
	}{
		{"a file of the owner", "install -o nobody -m 0 /dev/null root/a", "root/a", "root/a", true},
		{"root's, in a folder of the owner", "install -m 600 /dev/null home/a", "home/a", "home/a", true},
		{"root's, in a folder of root", "install -m 660 /dev/null root/a", "root/a", "root/a", false},
		{"a folder above", "touch root/empty/a; chmod 770 root", "root/empty/a", "root", false},
		{"a link of the owner to root's", "install -m 600 /dev/null root/a; ln -s ../root/a home/a", "home/a", "root/a", false},
		{"a name that a shell would run", `install -m 600 /dev/null "root/a'; exit 1"`, "root/a'; exit 1", "root/a'; exit 1", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLinked(t)
			all := strings.TrimSuffix(l.home, "home")
			l.must(needs.Command("sh", "-ec", "cd "+ShellWord(all)+"; "+c.damage).Run())
			problem, command, _ := strings.Cut(l.f.Owner.MissingPermission(all+c.path).String(), ": run ")
			if problem != "nobody may not read "+all+c.closed {
				t.Fatalf("the problem is %q", problem)
			}
			l.must(needs.Command("sh", "-ec", command).Run())
			_, err := l.f.Owner.Read(all + c.path)
			info, err2 := os.Stat(all + c.closed)
			if l.must(err, err2); l.f.isOwn(all+c.closed) != c.own || info.Mode()&0o027 != 0 || l.f.Owner.MissingPermission(all+c.path).Any() {
				t.Errorf("after %s, it has the mode %v, and is the owner's: %t", command, info.Mode(), l.f.isOwn(all+c.closed))
			}
		})
	}
}
