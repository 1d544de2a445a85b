package mysql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database/folder"
	"murakumo/internal/needs"
)

// TestLinks: the owner of the data makes links to a file of root, which the daemon neither changes nor reads, and writes lines for the option file, which
// programs of root read, too.
func TestLinks(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	s := New(Options{Data: filepath.Join(dir, "data")})
	nobody, err := folder.OwnerOf("/nowhere", "nobody")
	s.home, s.files.Owner = home{maria: true, owner: nobody, options: filepath.Join(dir, "zz.cnf"), includer: dir}, nobody
	root := filepath.Join(dir, "root")
	if err := errors.Join(err, os.Chmod(filepath.Dir(dir), 0o755), os.Mkdir(s.Data, 0o700), nobody.Own(s.Data), os.WriteFile(root, []byte("secret"), 0o600),
		os.Symlink(root, s.Data+"/murakumo.touch"), os.Symlink(root, s.systemFile()), os.Mkdir(s.Data+"/.before-\nuser = root", 0o700),
		os.WriteFile(s.logNote(), []byte("log_bin = mine\nplugin_dir = /tmp\n[client]\nrelay_log = relay\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Touch(t.Context()), s.claim()); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(root); string(text) != "secret" {
		t.Errorf("the file of root has %q, %v", text, err)
	}
	if s.system() == "secret" {
		t.Error("other hosts get the file of root")
	}
	options, err := os.ReadFile(s.home.options)
	if err != nil || strings.Contains(string(options), "plugin_dir") || strings.Contains(string(options), "\nuser") || !strings.HasSuffix(string(options), "\nlog_bin = mine\nrelay_log = relay\n") {
		t.Errorf("%v, the option file is\n%s", err, options)
	}
	if info, err := os.Stat(s.home.options); err != nil || folder.Exists(s.home.options+".murakumo") || info.Mode().Perm() != 0o644 {
		t.Errorf("the server cannot read its option file: %v, %v", info, err)
	}

	if err := errors.Join(nobody.Own(dir), os.WriteFile(s.logNote(), []byte("log_bin = other\n"), 0o644), s.claim()); err != nil {
		t.Errorf("somebody has given the folder of the configuration to the server, and its option file stays as it was: %v", err)
	}
}
