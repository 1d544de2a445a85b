package needs

import (
	"os"
	"syscall"
	"testing"
)

// OwnNetwork runs a test once more, in a process with a network of its own. There it returns true; otherwise the test has run and returns.
func OwnNetwork(t testing.TB) (inside bool) {
	t.Helper()
	const marker = "MURAKUMO_TEST_NAMESPACE"
	if os.Getenv(marker) != "" {
		return true
	}
	Root(t)
	cmd := Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=4m") // below the limit of Command: it shows where a test hangs
	cmd.Env = append(os.Environ(), marker+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return false
}
