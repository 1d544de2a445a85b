package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/check/expr"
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

// A process whose command line cannot be read fails no check, and is asked only once.
func TestProcessThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var blocked atomic.Int32
		returns := make(chan struct{})
		defer close(returns)
		files := &processFiles{read: func(path string) ([]byte, error) {
			switch path {
			case fmt.Sprintf("/proc/%d/cmdline", os.Getpid()):
				return []byte("app\x00"), nil
			case "/proc/1/cmdline":
				blocked.Add(1)
				<-returns
			}
			return nil, os.ErrNotExist
		}}
		run := func(args string, timeout time.Duration) error {
			script, err := expr.Parse("process_check " + args)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return script.Eval(ctx, func(ctx context.Context, c expr.Call) error { return files.check(c)(ctx) })
		}
		if err := run("['app']", hangsAfter/2); !errors.Is(err, ErrUnknown) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("during a slow scan: got %v", err)
		}
		for args, want := range map[string]error{"['app']": nil, "['app'], max=2": nil, "['app'], max=1": ErrUnknown, "['other']": ErrUnknown} {
			if err := run(args, 4*hangsAfter); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", args, err, want)
			}
		}
		if err := run("['app'], min=3", 4*hangsAfter); err == nil || errors.Is(err, ErrUnknown) {
			t.Errorf("with too few in any case: got %v", err)
		}
		if n := blocked.Load(); n != 1 {
			t.Errorf("%d reads are blocked", n)
		}
	})
}
