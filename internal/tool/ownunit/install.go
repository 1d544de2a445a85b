package ownunit

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"murakumo/internal/lib/program"
	"murakumo/internal/lib/textfile"
	"murakumo/internal/lib/wholefile"
	"murakumo/packaging"
)

// Programs returns the paths of the daemon and of mrkmctl for the unit, or what is wrong with them.
func Programs() (exe, control string, err error) {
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

// Install installs the systemd unit for this program at its current path, and prints the
// next steps. It starts nothing. below is the folder that stands for /, or "". With force, it
// replaces a different unit.
func Install(below string, force bool, out io.Writer) error {
	exe, control, err := Programs()
	if err != nil {
		return err
	}
	unit := strings.NewReplacer(packaging.Program, exe, packaging.Control, control).Replace(packaging.Unit)
	root, err := filepath.Abs(cmp.Or(below, "/"))
	if err != nil {
		return fmt.Errorf("%s: %w", below, err)
	}
	path := filepath.Join(root, "etc/systemd/system/murakumo.service")
	existing, _, err := textfile.Read(path, textfile.MaxSize)
	if errors.Is(err, textfile.ErrNotRegular) { // a masked unit is a link to /dev/null
		err = nil
	}
	switch {
	case err == nil && string(existing) == unit:
		fmt.Fprintf(out, "%s is already installed\n", path)
		return nil
	case err == nil && !force:
		return fmt.Errorf("%s exists and is different; compare it, then use --force, or move your changes to %s.d/", path, path)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("read the existing unit: %w", err)
	}
	err = os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = wholefile.Write(path, strings.NewReader(unit), wholefile.Options{Mode: 0o644})
	}
	if err != nil {
		return fmt.Errorf("install the unit: %w", err)
	}
	fmt.Fprintf(out, `installed %s
next:
  mrkmctl configtest
  systemctl daemon-reload
  systemctl enable --now murakumo
`, path)
	old := filepath.Join(root, "etc/init.d/murakumo")
	if _, err := os.Stat(old); err == nil {
		fmt.Fprintf(out, "%s belongs to the original program: stop it first (%s stop), then remove it\n", old, old)
	}
	return nil
}
