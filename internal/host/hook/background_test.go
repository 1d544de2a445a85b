package hook

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"murakumo/internal/testkit/logtest"
	"murakumo/internal/testkit/needs"
)

// service returns a script that waits for the file begin, prints more than the pipes hold, and writes its status to the file done.
func service(dir string) string {
	return "cd " + dir + "; touch ready; until test -e begin || ! test -e ready; do sleep 0.05; done\n" +
		"head -c 1000000 /dev/zero && head -c 1000000 /dev/zero >&2; echo $? >status; mv status done"
}

func awaitFile(t *testing.T, dir, name string) {
	t.Helper()
	if err := needs.Poll(func() error { _, err := os.Stat(filepath.Join(dir, name)); return err }); err != nil {
		t.Fatal(err)
	}
}

// survivesOutput lets a service print, and fails the test unless it gets to its end.
func survivesOutput(t *testing.T, dir string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "begin"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	awaitFile(t, dir, "done")
	if status := readFile(t, filepath.Join(dir, "done")); status != "0\n" {
		t.Errorf("its output has failed with the status %s", status)
	}
}

func TestServiceSurvivesItsOutput(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	h := dutyHook("active", 1)
	h.Command = []string{script(t, "("+service(dir)+") & echo started")}
	var log logtest.Log
	if r := run(t, &log, h); r.Outcome != OK {
		t.Fatalf("%+v", r)
	}
	log.Want(t, 1, `msg="hook output" output=started`)
	log.Want(t, 1, "level=INFO", "its further output is discarded")
	survivesOutput(t, dir)
}

// The test runs itself as a daemon, and kills that while its hook runs.
func TestHookSurvivesCrash(t *testing.T) {
	const variable = "HOOK_OF_THE_DAEMON"
	if path := os.Getenv(variable); path != "" {
		RunCommand(t.Context(), new(logtest.Log).Logger(), "on-start", time.Hour, nil, []string{path})
		return
	}
	t.Parallel()
	dir := t.TempDir()
	daemon := needs.Server(os.Args[0], "-test.run=^TestHookSurvivesCrash$")
	// The daemon reads nothing before all is set up, so more output than a pipe holds waits for that.
	daemon.Env = append(os.Environ(), variable+"="+script(t, "head -c 1000000 /dev/zero\n"+service(dir)))
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	kill := func() { daemon.Process.Kill(); daemon.Wait() }
	t.Cleanup(kill)
	awaitFile(t, dir, "ready")
	kill()
	survivesOutput(t, dir)
}

// A script of keepalived that does not end blocks neither the next hook nor the stop of the daemon, and neither kills it.
func TestEndlessScriptBlocksNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	endless, next := dutyHook("active", 1), dutyHook("inactive", 2)
	endless.Command, endless.Timeout = []string{script(t, service(dir))}, 10*time.Millisecond
	next.Command, next.Timeout = []string{script(t, "exit 3")}, time.Hour
	endless.Keepalived, next.Keepalived = true, true

	var log logtest.Log
	ended, done := make(chan Result, 2), make(chan error, 1)
	runner := NewRunner(Options{Log: log.Logger(), Ended: func(r Result) { ended <- r }})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { done <- runner.Run(ctx) }()
	runner.Enqueue(endless)
	runner.Enqueue(next)
	if r := receive(t, ended, "result of the first hook"); r.Outcome != OK || !r.Continues {
		t.Errorf("%+v", r)
	}
	if r := receive(t, ended, "end of the next hook"); r.Outcome != Failed || r.Continues {
		t.Errorf("%+v", r)
	}
	awaitFile(t, dir, "ready")
	if err := runner.Drain(ctx); err != nil {
		t.Error(err)
	}
	stop()
	if err := receive(t, done, "end of Run"); err != nil {
		t.Error(err)
	}
	log.Want(t, 1, "hook continues in the background")
	log.Want(t, 1, "hook ended")
	survivesOutput(t, dir)
}
