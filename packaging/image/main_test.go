package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/config"
	"murakumo/internal/host/machine"
	"murakumo/internal/report/control"
	"murakumo/internal/testkit/needs"
)

// The daemon can use the folders of the image as root, which virtual IPs need, and as another user.
func TestFolders(t *testing.T) {
	needs.Root(t) // to unpack the owners of files
	root := unpackFolders(t)
	for _, name := range []string{"run/murakumo", "var/lib/murakumo"} {
		info, err := os.Stat(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		if owner := info.Sys().(*syscall.Stat_t).Uid; owner != user && info.Mode()&0o002 == 0 {
			t.Errorf("user %d cannot write to %s, a folder of user %d with mode %v", user, name, owner, info.Mode())
		}
	}
	l, err := control.Listen(filepath.Join(root, "run/murakumo/murakumo.sock"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if problems, known := machine.FileProblems(&config.Config{WorkingDir: filepath.Join(root, "var")}); len(problems) > 0 || !known {
		t.Errorf("the doctor finds %v", problems)
	}
}

// unpackFolders creates the folders of the image with their owners, and returns their root.
func unpackFolders(t *testing.T) string {
	programs, root := t.TempDir(), t.TempDir()
	for _, name := range []string{"murakumo", "mrkmctl", "murakumo-ec2"} {
		if err := os.WriteFile(filepath.Join(programs, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir("../..")
	files, err := layer(time.Unix(0, 0), programs, "LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	for archive := tar.NewReader(bytes.NewReader(files)); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return root
		}
		if err != nil {
			t.Fatal(err)
		}
		if h.Typeflag != tar.TypeDir {
			continue
		}
		dir := filepath.Join(root, h.Name)
		if err := errors.Join(os.Mkdir(dir, 0o700), os.Chown(dir, h.Uid, h.Gid), os.Chmod(dir, h.FileInfo().Mode())); err != nil {
			t.Fatal(err)
		}
	}
}
