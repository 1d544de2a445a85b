package redis

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// A refused connection does not prove that the server is stopped. This test is not parallel: it
// replaces the list of processes, because the servers of other tests could be this one.
func TestRefusedConnection(t *testing.T) {
	r := newRedis(t, 1)[0]
	own, list := []string{"1", strconv.Itoa(r.process.Process.Pid)}, listProcesses
	defer func() { listProcesses = list }()
	listProcesses = func() ([]os.DirEntry, error) {
		all, err := list()
		return slices.DeleteFunc(all, func(e os.DirEntry) bool { return !slices.Contains(own, e.Name()) }), err
	}
	want := func(code problem.Code, presence database.Presence) {
		t.Helper()
		ok(t, needs.Poll(func() error {
			s := r.poll()
			if s.Presence == database.Absent && r.process != nil {
				t.Fatalf("a server that runs is absent: %v", s.Unready)
			}
			if !s.Unready.Any() || s.Unready[0].Code != code || s.Presence != presence {
				return fmt.Errorf("got %q and presence %d, want %s and %d", s.Unready, s.Presence, code, presence)
			}
			t.Log(s.Unready)
			return nil
		}))
	}
	r.poll()
	r.want("OK", "CONFIG", "SET", "port", needs.FreePort(r.host))
	want("redis-not-listening", database.Present)

	t.Log("a daemon that has never seen the server does not know whose process that is")
	seen := r.Server
	r.Server = New(r.Options)
	want("redis-no-connection", database.PresenceUnknown)

	r.Server = seen
	r.kill()
	want("redis-not-running", database.Absent)
}
