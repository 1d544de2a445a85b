package check

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/testkit/needs"
)

func TestProcessCheck(t *testing.T) {
	name := fmt.Sprintf("c+) Z%010d", os.Getpid()) // as long as a name can be
	path := filepath.Join(t.TempDir(), name+"more")
	if err := os.Symlink("/bin/sh", path); err != nil {
		t.Fatal(err)
	}
	start := func() *os.Process {
		cmd := needs.Server(path, "-c", "echo; read line", "worker-1")
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { in.Close(); cmd.Wait() })
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		return cmd.Process
	}
	start()
	start()
	zombie := start()
	zombie.Kill()
	for unix.Waitid(unix.P_PID, zombie.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
	}
	const none = "processes: 0, want at least 1"
	for args, want := range map[string]string{
		"'NAME', min=2, max=2":   "",
		"'NAME', min=3":          "processes: 2, want at least 3",
		"'NAME', min=0, max=0":   "processes: 2, want at most 0",
		"'NAMEmore'":             "keeps only its first 15 bytes",
		"'c.*'":                  none,
		"['PATH'], min=2, max=2": "",
		"['PATH', '-c']":         "",
		"['PATH', '-']":          none,
		"['PATH', '-c echo;']":   none,

		"['PATH'], match='exact'":                                      none,
		"['PATH', '-c', 'echo; read line', 'worker-1'], match='exact'": "",
		"['PATH', '-c', 'echo'], match='initial'":                      "",
		"['PATH', '-', 'echo'], match='initial'":                       none,
	} {
		probe := compile(t, "process_check "+strings.NewReplacer("NAME", name, "PATH", path).Replace(args))
		if want == "" {
			succeeds(t, probe)
		} else {
			fails(t, probe, want)
		}
	}
}
