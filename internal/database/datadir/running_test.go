package datadir

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestRunningServers: a process of another user is no server, whatever its name and its directory.
func TestRunningServers(t *testing.T) {
	needs.Root(t)
	const owner, stranger = 1001, 1002
	data := t.TempDir()
	program := filepath.Join(data, "fakeserver")
	prepare := needs.Command("sh", "-ec", `cp /bin/sleep fakeserver; touch mark; chown $0 .; chmod 755 . ..`, strconv.Itoa(owner))
	prepare.Dir = data
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	start := func(uid uint32) int {
		process, err := os.StartProcess(program, []string{"sleep", "600"}, &os.ProcAttr{
			Dir: data,
			Sys: &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = process.Kill()
			_, _ = process.Wait()
		})
		return process.Pid
	}
	start(stranger)
	server := start(owner)
	var found []int
	for _, s := range RunningServers("mark", "fakeserver") {
		found = append(found, s.PID)
	}
	if !slices.Equal(found, []int{server}) {
		t.Errorf("the servers are %v, want only %d", found, server)
	}
}
