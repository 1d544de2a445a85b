package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/logtest"
)

// TestRefusedLines: only a line that is certainly wrong becomes a comment.
func TestRefusedLines(t *testing.T) {
	settings := []fileSetting{{"TimeZone", "UTC", "x", 0}, {"max_connections", "500", "x", 2}, {"auto.x", `it's \ 1`, "x", 0}}
	for _, c := range []struct {
		text    string
		line    int
		unknown string
		want    string // the line before the comment; "-": nothing changes
	}{
		{"a = 1\ntimezone = Europe/Berlin x\n", 2, "", "TimeZone = 'UTC' "},
		{"auto.x = 5 MB/s\n", 1, "", `auto.x = 'it''s \\ 1' `},
		{"a = 1\nmax_conections = 900\n", 2, "max_conections", "max_connections = '500' "},
		{"<<<<<<< HEAD\n", 1, "", ""},
		{"a =\nb = 1\n", 1, "", ""},
		{"a = 1\nb =", 1, "", "max_connections = '500' "}, // PostgreSQL counts like that
		{"a = 1\nb = 1", 1, "", "-"},
		{"a = 1\n", 1, "", "-"},
		{"a 'it''s' # x\nb =\n", 1, "", "-"},
		{"\n", 1, "", "-"},
		{"a = 1\n", 5, "", "-"},
		{"a = 1\n", 1, "b", "-"}, // somebody has just changed the file
		{"include 'own.conf'\n", 1, "", "-"},
		{"Include_dir = own d\n", 1, "", ""},
		{"include_if_exists = \"own.conf\"\n", 1, "", ""},
	} {
		f := refusedFile{File: "x", Text: []byte(c.text)}
		f.Lines = append(f.Lines, struct {
			Line int
			Name string
		}{c.line, c.unknown})
		got, certain := f.withComments(settings)
		if certain != (c.want != "-") {
			t.Errorf("%q: certain: %t", c.text, certain)
		} else if certain {
			lines, was := strings.Split(got, "\n"), strings.Split(c.text, "\n")
			i := f.Lines[0].Line - 1
			if !strings.HasPrefix(lines[i], c.want+"# ") || !strings.HasSuffix(lines[i], ": "+was[i]) || !isReadable(lines[i]) || len(lines) != len(was) {
				t.Errorf("%q becomes %q", c.text, got)
			}
		}
	}
}

// TestWrongLines: the last line has no value and no end, so PostgreSQL names the one before.
func TestWrongLines(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf, managed := filepath.Join(s.home.config, "postgresql.conf"), filepath.Join(s.home.config, "managed")
	text, err := os.ReadFile(conf)
	if err = errors.Join(err, os.Rename(conf, managed), os.Symlink(managed, conf)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.expectClosedFile(t, managed, text)
	promote := func(more string) (string, error) {
		if err := os.WriteFile(managed, append(text, more...), 0o600); err != nil {
			t.Fatal(err)
		}
		err := s.Promote(t.Context(), 2, database.Group{})
		if err := s.awaitReload(t.Context()); err != nil { // it would find an empty file while the test writes the next one
			t.Fatal(err)
		}
		after, err2 := os.ReadFile(managed)
		if err2 != nil {
			t.Fatal(err2)
		}
		return strings.TrimPrefix(string(after), string(text)), err
	}
	after, err := promote("work_mem = 5MB\ninclude \"own.conf\"\nstatment_timeout = 5\nlog_statement =")
	if info, err2 := os.Lstat(conf); err != nil || err2 != nil || info.Mode().Type() != os.ModeSymlink ||
		!strings.HasPrefix(after, "work_mem = 5MB\n# ") || !strings.HasSuffix(after, ": log_statement =") || strings.Count(after, "\n") != 3 {
		t.Errorf("%v, %v\n%s", err, err2, after)
	}

	t.Log("with a wrong value, a server goes on, and does not start again")
	if err := os.WriteFile(managed, append(text, "work_mem = 5GBB\nmin_wal_size = 33XB\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatalf("a planned move has lost a host: %v", err)
	}
	row, err := s.SQL(t.Context(), "SELECT current_setting('work_mem'), current_setting('min_wal_size')")
	if err != nil || !slices.Equal(row, []string{"5MB", "32MB"}) {
		t.Errorf("its settings are %q, %v", row, err)
	}

	t.Log("somebody changes the quotes of a line that includes a file")
	own := filepath.Join(s.home.config, "own.conf")
	if err := errors.Join(os.WriteFile(own, []byte("work_mem = 7MB\nmin_wal_size = 48MB\n"), 0o640), s.files.Owner.Own(own),
		os.WriteFile(managed, append(text, "work_mem = 5MB\ninclude 'own.conf'\n"...), 0o644)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.SQL(t.Context(), "SELECT pg_reload_conf()::text"); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.awaitReload(t.Context()), os.Chmod(managed, 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(managed, append(text, "work_mem = 5MB\ninclude \"own.conf\"\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	row, err = s.SQL(t.Context(), "SELECT current_setting('work_mem'), current_setting('min_wal_size')")
	if err != nil || !slices.Equal(row, []string{"7MB", "48MB"}) {
		t.Errorf("the settings of that file are lost: %q, %v", row, err)
	}
	if info, err := os.Stat(managed); err != nil || info.Mode()&0o007 != 0 {
		t.Errorf("others can read them now: %v, %v", info.Mode(), err)
	}
}

// expectClosedFile closes a file of the configuration for PostgreSQL, as a role of an administrator does. The replica can be halted all the same, keeps its
// settings, and is not stopped while it would not start again. conf is its postgresql.conf, with this text.
func (s testServer) expectClosedFile(t *testing.T, conf string, text []byte) {
	t.Helper()
	before, _ := s.postmaster()
	change := func(setting string) {
		t.Helper()
		for _, statement := range []string{"ALTER SYSTEM SET " + setting, "SELECT pg_reload_conf()::text"} {
			if _, err := s.SQL(t.Context(), statement); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.awaitReload(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	const closed = "work_mem = 5MB\nlog_line_prefix = 'it''s \\\\ %m '\nstatement_timeout = 70s\ndefault_transaction_isolation = serializable\n"
	site := filepath.Join(s.home.config, "conf.d", "site.conf")
	if err := errors.Join(os.Mkdir(filepath.Dir(site), 0o755), s.files.Owner.Own(filepath.Dir(site)), os.WriteFile(site, []byte(closed), 0o644),
		os.WriteFile(conf, append(slices.Clip(text), "include_dir 'conf.d'\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	change("wal_retrieve_retry_interval = '2s'")
	if err := os.Chmod(site, 0o640); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Error(err)
	}
	row, err := s.SQL(t.Context(), "SELECT current_setting('wal_retrieve_retry_interval'), current_setting('work_mem'), current_setting('log_line_prefix')")
	if err != nil || !slices.Equal(row, []string{"1h", "5MB", `it's \ %m `}) {
		t.Errorf("its settings are %q, %v", row, err)
	}
	if after, err := os.ReadFile(site); err != nil || !strings.Contains(string(after), "\nstatement_timeout = '70000'\n") { // the daemon has its own one
		t.Errorf("%v\n%s", err, after)
	}
	kept, _ := filepath.Glob(site + ".unreadable-*")
	if len(kept) != 1 {
		t.Fatalf("kept: %v", kept)
	}
	if was, err := os.ReadFile(kept[0]); err != nil || string(was) != closed {
		t.Errorf("the closed file has %q, %v", was, err)
	}

	access := filepath.Join(s.home.config, "pg_hba.conf")
	rules, err := os.ReadFile(access)
	if err = errors.Join(err, os.WriteFile(access, append(slices.Clip(rules), "local all all scram-sha256\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	change("synchronous_standby_names = ''") // as if something else had started it
	if _, err := s.Halt(t.Context()); err == nil || !strings.Contains(err.Error(), "scram-sha256") {
		t.Errorf("a server that would not start again: %v", err)
	}
	if err := os.WriteFile(access, rules, 0o600); err != nil {
		t.Fatal(err)
	}
	if after, running := s.postmaster(); !running || after.pid != before.pid {
		t.Error("the server was stopped")
	}
}

// TestForeignSettings: a setting names what only the database of an application has. PostgreSQL starts with it, although it looks wrong in the one of the daemon.
func TestForeignSettings(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf := filepath.Join(s.home.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	text = append(text, "default_text_search_config = 'public.ours'\nwork_mem = 5MB\n"...)
	if err = errors.Join(err, os.WriteFile(conf, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	x, err := s.Examine(t.Context())
	flaw, err2 := s.flaw(t.Context())
	if err := errors.Join(err, err2, s.ExpectStart(t.Context())); err != nil || x.Mistake+flaw != "" {
		t.Errorf("--doctor says %q, a replica %q, and --move %v", x.Mistake, flaw, err)
	}
	if after, err := os.ReadFile(conf); err != nil || string(after) != string(text) {
		t.Errorf("the configuration was changed: %v\n%s", err, after)
	}

	t.Log("PostgreSQL may not read the file of ALTER SYSTEM any more")
	for _, statement := range []string{"ALTER SYSTEM SET work_mem = '9MB'", "SELECT pg_reload_conf()::text"} {
		if _, err := s.SQL(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(s.awaitReload(t.Context()), os.Chown(s.autoConf(), 0, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	if row, err := s.SQL(t.Context(), "SHOW work_mem"); err != nil || row[0] != "9MB" {
		t.Errorf("work_mem = %q: %v", row, err)
	}
}

// TestPendingSettings: an administrator writes settings that need a restart, and moves the alias for that.
func TestPendingSettings(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf := filepath.Join(s.home.config, "postgresql.conf")
	text, err := os.ReadFile(conf)
	if err = errors.Join(err, os.WriteFile(conf, append(text, "shared_buffers = 32MB\nmax_connections = 177\n"...), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	if row, err := s.SQL(t.Context(), "SELECT current_setting('shared_buffers'), current_setting('max_connections')"); err != nil || !slices.Equal(row, []string{"32MB", "177"}) {
		t.Errorf("its settings are %q: %v", row, err)
	}
}

// TestProtectedConfiguration: postgresql.conf is in a folder of root, or only root can read it. A replica can be halted all the same, and starts again.
// Otherwise a takeover by another host would wait for its position.
func TestProtectedConfiguration(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	folder := s.home.config
	conf := filepath.Join(folder, "postgresql.conf")
	text, err := os.ReadFile(conf)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, line           string
		folder, closed, shut bool // root's folder; a file that only root can read; a folder that only its owner can enter
	}{
		{"a wrong line in a folder of root", "statment_timeout = 5\n", true, false, false},
		{"a closed file in a folder of root", "", true, true, false},
		{"a closed file", "", false, true, false},
		{"a closed folder of root", "", true, false, true},
		{"a closed folder of root with a closed file", "", true, true, true},
	} {
		for _, statement := range []string{"ALTER SYSTEM SET wal_retrieve_retry_interval = '2s'", "SELECT pg_reload_conf()::text"} {
			if _, err := s.SQL(t.Context(), statement); err != nil {
				t.Fatal(err)
			}
		}
		err := errors.Join(s.awaitReload(t.Context()), os.WriteFile(conf, append(slices.Clip(text), c.line...), 0o644), os.Chmod(folder, 0o755))
		if c.folder {
			err = errors.Join(err, os.Chown(folder, 0, 0))
		} else {
			err = errors.Join(err, s.files.Owner.Own(folder))
		}
		if c.closed {
			err = errors.Join(err, os.Chown(conf, 0, 0), os.Chmod(conf, 0o600))
		}
		if c.shut {
			err = errors.Join(err, os.Chmod(folder, 0o700))
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, when := range []string{"it runs", "it starts again"} {
			if _, err := s.Halt(t.Context()); err != nil {
				t.Fatalf("%s: %s: %v", c.name, when, err)
			}
			row, err := s.SQL(t.Context(), "SELECT current_setting('wal_retrieve_retry_interval'), current_setting('shared_buffers')")
			if err != nil || !slices.Equal(row, []string{"1h", "16MB"}) {
				t.Errorf("%s: %s: its settings are %q, %v", c.name, when, row, err)
			}
			if when == "it runs" {
				err := s.Kill()
				if c.shut {
					err = errors.Join(err, os.Chown(folder, 0, 0), os.Chmod(folder, 0o700))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
		}
	}

	t.Log("the folder above belongs to the owner, as on Debian, who can rename any folder of root there")
	var log logtest.Log
	s.Log = log.Logger()
	if err := errors.Join(s.files.Owner.Own(filepath.Dir(folder)), os.Chown(folder, 0, 0), os.Chmod(folder, 0o700)); err != nil {
		t.Fatal(err)
	}
	if flaw, err := s.flaw(t.Context()); !strings.Contains(flaw, folder) {
		t.Errorf("nobody learns of it before a takeover: %q, %v", flaw, err)
	}
	if err := s.ExpectStart(t.Context()); err == nil {
		t.Error("root has opened the folder")
	}
	log.Want(t, 1, "run chown "+s.files.Owner.Name+" "+folder)
}

// TestClosedFileAmongData: root does not give a closed file to the owner of the data, and other hosts can copy the data all the same.
func TestClosedFileAmongData(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	s.write(t, "site.conf", "")
	if done, err := s.replaceClosed(filepath.Join(s.Data, "site.conf"), nil); !done || errors.Join(err, s.openDisks()) != nil {
		t.Fatal(done, err)
	}
	kept, _ := filepath.Glob(s.Data + "/*site.conf.unreadable-*")
	if len(kept) != 1 {
		t.Fatalf("kept: %v", kept)
	}
	if _, err := s.files.Owner.Read(kept[0]); !errors.Is(err, os.ErrPermission) {
		t.Errorf("the owner can read the file of root: %v", err)
	}
	p, _ := s.postmaster()
	if _, err := s.run(t.Context(), "pg_basebackup", "-D", filepath.Join(s.home.config, "copy"), "-c", "fast", "-X", "none", "-h", p.sockets, "-p", p.port); err != nil {
		t.Error(err)
	}
}
