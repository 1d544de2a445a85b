package mysql

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/testkit/needs"
)

// TestLinks: the owner of the data makes links to a file of root, which the daemon neither changes nor reads, and writes lines for the option file, which
// programs of root read, too.
func TestLinks(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	s := New(Options{DataDir: filepath.Join(dir, "data")})
	nobody, err := datadir.OwnerOf("/nowhere", "nobody")
	*s.install, s.dir.Owner = installation{maria: true, owner: nobody, optionFile: filepath.Join(dir, "zz.cnf"), includer: dir}, nobody
	root := filepath.Join(dir, "root")
	if err := errors.Join(err, os.Chmod(filepath.Dir(dir), 0o755), os.Mkdir(s.DataDir, 0o700), nobody.Chown(s.DataDir), os.WriteFile(root, []byte("secret"), 0o600),
		os.Symlink(root, s.DataDir+"/murakumo.touch"), os.Symlink(root, s.identity.file()), os.Mkdir(s.DataDir+"/.before-\nuser = root", 0o700),
		os.WriteFile(s.binlog.namesFile(), []byte("log_bin = mine\nplugin_dir = /tmp\n[client]\nrelay_log = relay\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.ProbeDisk(t.Context()), s.optionFile.write()); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(root); string(text) != "secret" {
		t.Errorf("the file of root has %q, %v", text, err)
	}
	if s.identity.systemID() == "secret" {
		t.Error("other hosts get the file of root")
	}
	options, err := os.ReadFile(s.install.optionFile)
	if err != nil || strings.Contains(string(options), "plugin_dir") || strings.Contains(string(options), "\nuser") || !strings.HasSuffix(string(options), "\nlog_bin = mine\nrelay_log = relay\n") {
		t.Errorf("%v, the option file is\n%s", err, options)
	}
	if info, err := os.Stat(s.install.optionFile); err != nil || datadir.Exists(s.install.optionFile+".murakumo") || info.Mode().Perm() != 0o644 {
		t.Errorf("the server cannot read its option file: %v, %v", info, err)
	}

	if err := errors.Join(nobody.Chown(dir), os.WriteFile(s.binlog.namesFile(), []byte("log_bin = other\n"), 0o644), s.optionFile.write()); err != nil {
		t.Errorf("somebody has given the folder of the configuration to the server, and its option file stays as it was: %v", err)
	}
}

// TestPathsOfOwner: the owner of the data names a directory of root, in an option file and as the place of the binary log. Root creates nothing there.
func TestPathsOfOwner(t *testing.T) {
	needs.Root(t)
	dir := t.TempDir()
	s := New(Options{DataDir: filepath.Join(dir, "data")})
	nobody, err := datadir.OwnerOf("/nowhere", "nobody")
	includer, closed := filepath.Join(s.DataDir, "my.cnf"), filepath.Join(dir, "closed.cnf")
	*s.install, s.dir.Owner = installation{maria: true, owner: nobody, configFiles: []string{includer}, includer: includer, optionFile: filepath.Join(dir, "zz.cnf")}, nobody
	if err := errors.Join(err, os.Chmod(filepath.Dir(dir), 0o755), os.Mkdir(s.DataDir, 0o700), os.Chown(s.DataDir, nobody.UID, nobody.GID), os.WriteFile(closed, []byte("[mysqld]\ninit_file = secret\n"), 0o600),
		os.Symlink(closed, s.DataDir+"/link.cnf"), os.WriteFile(includer, []byte("!include "+closed+"\n!includedir "+s.DataDir+"\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := s.optionFile.write(); err == nil || datadir.Exists(s.install.optionFile) {
		t.Errorf("root has written the option file: %v", err)
	}
	if err := s.binlog.canWrite(filepath.Join(dir, "bin")); err == nil {
		t.Error("root has written beside the binary log")
	}
	if o := s.install.readOptions(); len(o.settings) > 0 || !slices.Contains(o.files, closed) {
		t.Errorf("the file of root was read, or was not found: %+v", o)
	}
}

// TestPipes: the owner of the data puts pipes and a huge file where the daemon reads. No reader waits, or returns the file.
func TestPipes(t *testing.T) {
	dir := t.TempDir()
	s := New(Options{DataDir: dir})
	*s.install = installation{maria: true, configFiles: []string{dir + "/my.cnf"}, optionFile: dir + "/zz.cnf", includer: dir}
	for _, pipe := range []string{s.binlog.namesFile(), s.binlog.dataIDFile(), s.filters.markerFile(), s.install.configFiles[0], s.install.optionFile, dir + "/pipe.index", dir + "/log.000001"} {
		if err := syscall.Mkfifo(pipe, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.WriteFile(dir+"/log.index", []byte("log.000001\n"), 0o600), os.WriteFile(s.identity.file(), make([]byte, maxMetadataSize+1), 0o600)); err != nil {
		t.Fatal(err)
	}
	if got := s.identity.systemID() + s.filters.missingRows().String() + s.install.checkReadable().String(); got != "" {
		t.Errorf("got %d bytes", len(got))
	}
	if s.binlog.verifyPairing() == nil {
		t.Error("the data count without the note of their copy")
	}
	if err := s.optionFile.write(); err != nil {
		t.Error(err)
	}
}

// TestForeignSocket: another user listens where the server should, and gets no login.
func TestForeignSocket(t *testing.T) {
	s := New(Options{})
	*s.install = installation{socket: filepath.Join(t.TempDir(), "socket"), owner: datadir.Owner{Name: "mysql", UID: os.Geteuid() + 1}}
	l, err := net.Listen("unix", s.install.socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			conn.Close()
		}
	}()
	if _, err := s.connector.dialLocal(t.Context(), credentials{name: "root"}); !foreignSocket.In(problem.FaultsIn(err)) || !strings.Contains(err.Error(), ", not of mysql") {
		t.Errorf("got %v", err)
	}
}
