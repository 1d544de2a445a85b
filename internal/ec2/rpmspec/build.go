package rpmspec

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"murakumo/internal/lib/wholefile"
)

// Build runs rpmbuild in a temporary folder, compares the files of the package with the archive, and
// moves the package to dir. It returns the path.
func (s *Spec) Build(ctx context.Context, dir string) (string, error) {
	for program, pkg := range map[string]string{"rpmbuild": "rpm on Debian, rpm-build elsewhere", "rpm": "rpm", "unzip": "unzip"} {
		if _, err := exec.LookPath(program); err != nil {
			return "", fmt.Errorf("--build: %s is not installed (package %s)", program, pkg)
		}
	}
	top, err := os.MkdirTemp("", "murakumo-rpm-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(top)
	for _, d := range []string{"SOURCES", "SPECS", "BUILD", "BUILDROOT", "RPMS", "SRPMS", "tmp"} {
		if err := os.Mkdir(filepath.Join(top, d), 0o755); err != nil {
			return "", err
		}
	}
	spec := filepath.Join(top, "SPECS", s.Name+".spec")
	if err := os.WriteFile(spec, []byte(s.Text()), 0o644); err != nil {
		return "", err
	}
	if err := copyFile(s.path, filepath.Join(top, "SOURCES", s.File)); err != nil {
		return "", err
	}
	if _, err := run(ctx, "rpmbuild", "-bb", "--define", "_topdir "+top, "--define", "_tmppath "+filepath.Join(top, "tmp"), spec); err != nil {
		return "", err
	}
	made := filepath.Join(top, "RPMS", "noarch", s.RPM())
	listed, err := run(ctx, "rpm", "-qpl", made)
	if err != nil {
		return "", err
	}
	got, want := strings.Fields(listed), s.Files()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		return "", fmt.Errorf("the package has other files than the archive: %q, expected %q", got, want)
	}
	out := filepath.Join(dir, s.RPM())
	return out, copyFile(made, out)
}

// run returns the standard output of a program.
func run(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	var out, messages bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &messages
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		text := strings.TrimSpace(messages.String())
		if len(text) > 2000 {
			text = "…" + text[len(text)-2000:]
		}
		return "", fmt.Errorf("%s: %w: %s", program, err, strings.ReplaceAll(text, "\n", "; "))
	}
	return out.String(), nil
}

// copyFile copies a file. The copy appears only when it is complete.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	return wholefile.Write(to, in, wholefile.Options{Mode: 0o644})
}
