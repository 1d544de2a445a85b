package datadir

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestCommandEndsWithDaemon: pg_rewind must not go on when the daemon was killed. The daemon is
// another process of this test.
func TestCommandEndsWithDaemon(t *testing.T) {
	const inside = "MURAKUMO_TEST_DAEMON"
	if os.Getenv(inside) != "" {
		cmd := Owner{UID: os.Getuid(), GID: os.Getgid()}.Command(t.Context(), "sleep", "600")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		fmt.Println("started", cmd.Process.Pid)
		_ = cmd.Wait()
		return
	}
	daemon := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	daemon.Env = append(os.Environ(), inside+"=1")
	out, err := daemon.StdoutPipe()
	if err == nil {
		err = daemon.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	_, pid, found := strings.Cut(strings.TrimSpace(line), "started ")
	if !found {
		t.Fatalf("%q, %v", line, err)
	}
	_ = daemon.Process.Kill()
	_ = daemon.Wait()
	if err := needs.Poll(func() error {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		if err == nil && !strings.Contains(string(stat), ") Z ") {
			return errors.New("the program goes on without the daemon")
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// TestOnlyRoot: an administrator hears of everything that he has to change at once.
func TestOnlyRoot(t *testing.T) {
	needs.Root(t)
	above := t.TempDir()
	inner := filepath.Join(above, "conf.d")
	nobody, err := OwnerOf("/nowhere", "nobody")
	if err := errors.Join(err, os.Chmod(filepath.Dir(above), 0o755), os.Mkdir(inner, 0o755), os.Chown(above, 0, 1), os.Chown(inner, 0, 1), os.Chmod(above, 0o775), os.Chmod(inner, 0o775)); err != nil {
		t.Fatal(err)
	}
	err = nobody.In(inner, func() error { return os.WriteFile(filepath.Join(inner, "x"), nil, 0o600) })
	for _, want := range []string{"permission denied for nobody", above + " is writable by its group", inner + " is writable by its group"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q is missing in %v", want, err)
		}
	}
	if strings.Contains(fmt.Sprint(err), "chmod") { // the owner of the data can choose the path
		t.Errorf("a command: %v", err)
	}
}
