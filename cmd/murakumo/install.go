package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"murakumo/internal/config/setup"
	"murakumo/internal/lib/program"
	"murakumo/internal/lib/textfile"
	"murakumo/packaging"
)

// installName is the name of the original program's installer. It is a link to this
// program.
const installName = "murakumo-install-init-script"

// installCommand is the subcommand that does the same.
const installCommand = "install-init-script"

type install struct {
	Root  string `placeholder:"PATH" help:"install below this folder instead of /"`
	Force bool   `help:"replace a different unit"`
}

// unitPrograms returns the paths of the daemon and of mrkmctl for the unit, or what is wrong with them.
func unitPrograms() (exe, control string, err error) {
	exe, err = os.Executable()
	if err == nil {
		exe, err = filepath.EvalSymlinks(exe)
	}
	if err != nil {
		return "", "", fmt.Errorf("find the program itself: %w", err)
	}
	if strings.ContainsAny(exe, " \t\"'\\%$") {
		return "", "", fmt.Errorf("%s: the path has characters that a unit file cannot contain; move the program to %s", exe, packaging.Program)
	}
	// From now on, root runs these programs.
	control = filepath.Join(filepath.Dir(exe), filepath.Base(packaging.Control))
	for _, path := range []string{exe, control} {
		if err := (program.Rules{}).CheckFile(path); err != nil {
			return "", "", fmt.Errorf("%w; the unit runs murakumo and mrkmctl from one safe folder, such as %s", err, filepath.Dir(packaging.Program))
		}
	}
	return exe, control, nil
}

// run installs the systemd unit for this program at its current path, and prints the
// next steps. It starts nothing.
func (i install) run(std stdio) error {
	exe, control, err := unitPrograms()
	if err != nil {
		return err
	}
	unit := strings.NewReplacer(packaging.Program, exe, packaging.Control, control).Replace(packaging.Unit)
	root, err := filepath.Abs(cmp.Or(i.Root, "/"))
	if err != nil {
		return fmt.Errorf("%s: %w", i.Root, err)
	}
	path := filepath.Join(root, "etc/systemd/system/murakumo.service")
	existing, _, err := textfile.Read(path, textfile.MaxSize)
	if errors.Is(err, textfile.ErrNotRegular) { // a masked unit is a link to /dev/null
		err = nil
	}
	switch {
	case err == nil && string(existing) == unit:
		fmt.Fprintf(std.out, "%s is already installed\n", path)
		return nil
	case err == nil && !i.Force:
		return fmt.Errorf("%s exists and is different; compare it, then use --force, or move your changes to %s.d/", path, path)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("read the existing unit: %w", err)
	}
	if err := write(setup.File{Path: path, Text: unit, Mode: 0o644}); err != nil {
		return fmt.Errorf("install the unit: %w", err)
	}
	fmt.Fprintf(std.out, `installed %s
next:
  mrkmctl configtest
  systemctl daemon-reload
  systemctl enable --now murakumo
`, path)
	old := filepath.Join(root, "etc/init.d/murakumo")
	if _, err := os.Stat(old); err == nil {
		fmt.Fprintf(std.out, "%s belongs to the original program: stop it first (%s stop), then remove it\n", old, old)
	}
	return nil
}
