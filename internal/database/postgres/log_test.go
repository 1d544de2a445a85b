package postgres

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/database/folder"
	"murakumo/internal/database/service"
)

func TestLastFatal(t *testing.T) {
	const log = `2026-01-02 03:04:05.006 CET [7] LOG:  could not bind IPv4 address "0.0.0.0": Address already in use
2026-01-02 03:04:05.006 CET [7] FATAL:  could not create any TCP/IP sockets
2026-01-02 03:04:05.007 CET [7] LOG:  database system is shut down
2026-01-02 03:04:06.000 CET [8] app@app FATAL:  the database system is starting up
2026-01-02 03:04:06.000 CET [9] app@app FATAL:  terminating connection due to administrator command
`
	if got, _ := lastFatal([]byte(log)); got != "could not create any TCP/IP sockets" {
		t.Errorf("got %q", got)
	}
	if got, _ := lastFatal([]byte("FATAL:  XX000: required WAL directory \"pg_wal\" does not exist\nFATAL:  57P03: the database system is in recovery mode\n")); got != `required WAL directory "pg_wal" does not exist` {
		t.Errorf("a verbose log: %q", got)
	}
	const mistake = "LOG:  unrecognized configuration parameter \"statment_timeout\" in file \"a.conf\" line 7\nFATAL:  configuration file \"a.conf\" contains errors\n"
	if got, _ := lastFatal([]byte(mistake)); !strings.HasPrefix(got, `unrecognized configuration parameter "statment_timeout" in file "a.conf" line 7: `) {
		t.Errorf("got %q", got)
	}
	if got, _ := lastFatal([]byte("PANIC:  could not locate a valid checkpoint record\n")); got != "could not locate a valid checkpoint record" {
		t.Errorf("got %q", got)
	}
}

// TestLostLog: a server without its log never starts again, so the error has the way out.
func TestLostLog(t *testing.T) {
	s := New(Options{Alias: "db", Self: netip.MustParseAddr("10.0.0.3")})
	for text, want := range map[string]bool{`required WAL directory "pg_wal" does not exist`: true, "could not locate a valid checkpoint record": true, "could not create any TCP/IP sockets": false} {
		if got, ended := s.lastError([]byte("FATAL:  " + text + "\n")); !ended || strings.HasSuffix(got, ": if pg_wal is lost, run on 10.0.0.3: mrkmctl --rebuild db") != want {
			t.Errorf("got %q", got)
		}
	}
}

// TestRefusedStart: Debian's program does not start a server, and only the journal of the unit has the reason.
func TestRefusedStart(t *testing.T) {
	const journal = "Starting postgresql@17-main.service - PostgreSQL Cluster 17-main...\nError: invalid line 2 in /etc/postgresql/17/main/conf.d/a.conf\npostgresql@17-main.service: Can't open PID file\n"
	if got, _ := New(Options{}).lastError([]byte(journal)); got != "invalid line 2 in /etc/postgresql/17/main/conf.d/a.conf" {
		t.Errorf("got %q", got)
	}
}

// TestLoggingCollector: a server that writes its log itself can begin another file with each start.
func TestLoggingCollector(t *testing.T) {
	s := New(Options{Data: t.TempDir()})
	s.home.data = s.Data
	s.write(t, "current_logfiles", "stderr old.log\ncsvlog old.csv\n")
	s.write(t, "old.log", "FATAL:  last week\n")
	s.write(t, startupLog, "FATAL:  last week\n")
	start := service.Now(s.home.owner, s.home.log)
	s.write(t, startupLog, "FATAL:  last week\nLOG:  redirecting log output to logging collector process\n")
	s.write(t, "new.log", "FATAL:  could not load pg_hba.conf\n")
	s.write(t, "current_logfiles", "stderr "+s.Data+"/new.log\n")
	if got := string(start.Read()); got != "LOG:  redirecting log output to logging collector process\nFATAL:  could not load pg_hba.conf\n" {
		t.Errorf("got %q", got)
	}
}

// TestDoesNotStart: the error of a server that does not start is the one in its log, and comes at once.
func TestDoesNotStart(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.Halt(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(s.home.config, "postgresql.conf")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append(text, "shared_preload_libraries = 'missing'\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Halt(t.Context()); err == nil || !strings.HasPrefix(err.Error(), `PostgreSQL does not start: could not access file "missing": No such file or directory: see `) {
		t.Errorf("got %v", err)
	}
}

// TestRestoreCommandFails: the reason is shown, wherever the command prints it.
func TestRestoreCommandFails(t *testing.T) {
	s := New(Options{Data: t.TempDir()})
	s.files.Owner = folder.Owner{Name: "me", UID: os.Getuid(), GID: os.Getgid()}
	for command, want := range map[string]string{
		"echo ssh: no host backup >&2; echo rsync error; exit 12": "exit status 12: ssh: no host backup; rsync error",
		"echo first; seq 1000; echo last; exit 1":                 "exit status 1: first; 1; 2; ",
		"echo Traceback; seq 1000; echo no backup; exit 1":        "; 999; 1000; no backup",
	} {
		err := s.getFile(t.Context(), command, wal{segment: 16 << 20, timeline: 1}, 0, "")
		if err == nil || !strings.Contains(err.Error(), want) || len(err.Error()) > 500 {
			t.Errorf("%s: %v", command, err)
		}
	}
}

// TestSilence: nobody copies data again that the archive has.
func TestSilence(t *testing.T) {
	s := New(Options{Alias: "db"})
	file := filepath.Join(t.TempDir(), "log")
	s.joined.Store(service.Now(folder.Owner{}, func() []string { return []string{file} }))
	if err := os.WriteFile(file, []byte("FATAL:  requested WAL segment 1 has already been removed\nLOG:  waiting\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	failure := "get 1 with restore_command: exit status 1"
	for want, result := range map[string]*string{"--rebuild db": nil, "gets it from the archive": new(string), failure: &failure} {
		s.missing.result.Store(result)
		if got := s.silence(); !strings.Contains(got, want) {
			t.Errorf("got %q without %q", got, want)
		}
	}
}

// TestMixedLog: a server that ended because of its own log does not follow again and again.
func TestMixedLog(t *testing.T) {
	s := New(Options{Alias: "db", Self: netip.MustParseAddr("10.0.0.3"), Data: t.TempDir()})
	s.write(t, "log", "")
	file := filepath.Join(s.Data, "log")
	s.joined.Store(service.Now(folder.Owner{}, func() []string { return []string{file} }))
	if err := s.expectOneHistory(); err != nil {
		t.Error(err)
	}
	s.write(t, "log", "STATEMENT:  SELECT 'according to history file, WAL location 0/507FFE0 belongs to timeline 4, but previous recovered WAL file came from timeline 5'\n")
	if err := s.expectOneHistory(); err != nil {
		t.Errorf("a client has written that: %v", err)
	}
	s.write(t, "log", "FATAL:  according to history file, WAL location 0/507FFE0 belongs to timeline 4, but previous recovered WAL file came from timeline 5\n")
	if err := s.Follow(t.Context(), database.Report{}, database.Source{}); !errors.Is(err, database.ErrMixed) {
		t.Error(err)
	}
}
