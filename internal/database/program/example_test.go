package program

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// mydbctl is the client of the made-up server in the manual. The server is the files beside it.
const mydbctl = `#!/bin/sh -eu
cd "${0%/*}"
test "$(id -u)" != 0 && test ! -e down || exit 1
test ! -e hangs || exit 124 # as timeout does
case $1 in
get) cat "$2" ;;
set) printf %s "$3" >"$2" ;;
follow) echo "$2" >source ;;
follow-nobody) echo replica >role; : >source ;;
accept-writes) echo primary >role ;;
drain) ;;
*) cat "$1" ;;
esac
`

// TestExampleOfTheManual runs the program in docs/reference/program.md.
func TestExampleOfTheManual(t *testing.T) {
	needs.Root(t)
	manual, err := os.ReadFile("../../../docs/reference/program.md")
	ok(t, err)
	_, script, _ := strings.Cut(string(manual), "```sh\n")
	script, _, _ = strings.Cut(script, "```")
	own, data := t.TempDir(), t.TempDir()
	ok(t, errors.Join(os.Chmod(data, 0o777), os.Chmod(filepath.Dir(data), 0o755)))
	write := func(path, text string, mode os.FileMode) {
		t.Helper()
		syscall.ForkLock.RLock() // as in newFake
		defer syscall.ForkLock.RUnlock()
		ok(t, errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)))
	}
	store := func(name, value string) { t.Helper(); write(filepath.Join(data, name), value, 0o666) }
	write(data+"/mydbctl", mydbctl, 0o755)
	write(own+"/mydb", strings.NewReplacer("/usr/bin/mydbctl", data+"/mydbctl", "=mydb", "=daemon", "systemctl", "echo >"+own+"/systemctl", "--foreground 3", "--foreground 60").Replace(script), 0o755)
	for name, value := range map[string]string{"murakumo-timeline": "", "log-position": "0", "count-keys": "0", "role": "replica", "source": "", "replicas": ""} {
		store(name, value)
	}
	f := &fake{t: t, Server: New(Options{Command: []string{own + "/mydb"}, Self: self, Log: new(logtest.Log).Logger(), OtherHosts: func() []netip.Addr { return []netip.Addr{second} }})}
	if s := f.poll(); !s.Up || !s.Empty {
		t.Errorf("a new server: %+v", s)
	}

	store("murakumo-timeline", "1:data:")
	store("log-position", "40")
	store("count-keys", "3")
	r, err := f.HaltReplication(t.Context())
	ok(t, err)
	ok(t, f.Follow(t.Context(), r, database.Source{Host: second}))
	_, err = f.HaltReplication(t.Context())
	ok(t, err)
	ok(t, f.Promote(t.Context(), 2, database.SyncGroup{}))

	hostile := "a[$(touch " + own + "/marker)]\nfault planted"
	store("murakumo-timeline", hostile)
	store("replicas", hostile+"\n10.0.0.2 40\n")
	if s := f.poll(); !s.Writable || s.Timeline != 2 || len(s.Replicas) != 1 {
		t.Errorf("a primary with text of a client: %+v", s)
	}
	ok(t, f.ProbeDisk(t.Context()))
	if _, err := os.Stat(own + "/marker"); err == nil {
		t.Error("text of a client has run as a command")
	}

	ok(t, f.Stop(t.Context()))
	if s := f.poll(); s.Writable || s.Timeline != 2 {
		t.Errorf("after demote: %+v", s)
	}

	wasKilled := func() bool {
		args, _ := os.ReadFile(own + "/systemctl")
		os.Remove(own + "/systemctl")
		return strings.Contains(string(args), "KILL")
	}
	store("hangs", "") // a server that counts as down gets no demote, only halt
	if _, err := f.HaltReplication(t.Context()); err == nil || !wasKilled() {
		t.Errorf("halt has to kill a server that hangs, and fail: %v", err)
	}
	store("down", "")
	if _, err := f.HaltReplication(t.Context()); err == nil || wasKilled() {
		t.Errorf("halt has to leave a server alone that may be starting, and fail: %v", err)
	}
	ok(t, f.Kill())
	if !wasKilled() || f.poll().Up {
		t.Error("demote now has not killed a server that does not respond")
	}
}
