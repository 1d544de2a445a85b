package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
)

// This file has what all kinds of database servers share.

// preparing has a mutex for each name of [prepared].
var preparing sync.Map

// prepared returns a folder that is filled once for all tests. A copy of new data costs a tenth of making them.
func prepared(t *testing.T, name string, fill func(dir string)) string {
	t.Helper()
	mu, _ := preparing.LoadOrStore(name, new(sync.Mutex))
	mu.(*sync.Mutex).Lock()
	defer mu.(*sync.Mutex).Unlock()
	dir := filepath.Join(binaries(t), "prepared-"+name)
	if _, err := os.Stat(dir + "/complete"); err != nil {
		must(t, os.RemoveAll(dir))
		run(t, "install", "-d", "-m", "777", dir) // servers write there
		fill(dir)
		must(t, os.Chmod(dir, 0o755))
		write(t, dir+"/complete", "", 0o644)
	}
	return dir
}

// workingIn returns the processes that work in a folder: those of one program, or all with "".
func workingIn(folder, program string) (pids []int) {
	all, _ := os.ReadDir("/proc") // the sandbox has mounted it
	for _, f := range all {
		pid, err := strconv.Atoi(f.Name())
		if err != nil {
			continue
		}
		if cwd, _ := os.Readlink("/proc/" + f.Name() + "/cwd"); cwd != folder { // it may have ended
			continue
		}
		if exe, _ := os.Readlink("/proc/" + f.Name() + "/exe"); program == "" || filepath.Base(exe) == program {
			pids = append(pids, pid)
		}
	}
	return pids
}

// succeeds runs a command, and returns its output in an error if it fails.
func succeeds(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd.Args, err, out)
	}
	return nil
}
