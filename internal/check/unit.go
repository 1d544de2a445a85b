package check

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"murakumo/internal/check/expr"
)

func init() { newProbe["unit_check"] = unitCheck }

// unitCheck succeeds if `systemctl is-active` does: for a unit of systemd that is
// active or reloading, not for one that is still starting.
func unitCheck(c expr.Call) Probe { return isActive("systemctl", c.Text("unit")) }

func isActive(systemctl, unit string) Probe {
	probe := systemCommand("unit "+unit, systemctl, "is-active", "--", unit)
	return func(ctx context.Context) error {
		err := probe(ctx)
		// 3 and 4 are for units that are not active. With 1, systemd did not answer, for example because it starts again after its upgrade.
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
			return cannotTell(err)
		}
		return err
	}
}

// systemCommand returns a probe that runs a program from /usr/bin or /bin, or from an
// absolute path. It does not search /usr/local: users who may write there need not
// have the rights of the daemon. Errors begin with what.
func systemCommand(what, name string, args ...string) Probe {
	return func(ctx context.Context) error {
		path, err := findSystemProgram(name)
		if err == nil {
			err = Command(append([]string{path}, args...))(ctx)
		}
		if err != nil {
			return ownError(fmt.Errorf("%s: %w", what, err)) // the line of a program stays
		}
		return nil
	}
}

func findSystemProgram(name string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	folders := []string{"/usr/bin", "/bin"}
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			return path, nil
		}
	}
	return "", fmt.Errorf("there is no %s in %v", name, folders)
}
