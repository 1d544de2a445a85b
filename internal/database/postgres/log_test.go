package postgres

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
	"murakumo/internal/database/service"
	"murakumo/internal/testkit/needs"
)

// TestLastError: only what is known to have no statement and no value is quoted from a log.
func TestLastError(t *testing.T) {
	for log, want := range map[string]string{
		`2026-01-02 03:04:05.006 CET [7] LOG:  could not bind IPv4 address "0.0.0.0": Address already in use
2026-01-02 03:04:05.006 CET [7] FATAL:  could not create any TCP/IP sockets
2026-01-02 03:04:06.000 CET [8] app@app FATAL:  the database system is starting up`: "could not create any TCP/IP sockets",
		`FATAL:  XX000: required WAL directory "pg_wal" does not exist`:                         `required WAL directory "pg_wal" does not exist`,
		`FATAL:  WAL streaming (max_wal_senders > 0) requires wal_level "replica" or "logical"`: `WAL streaming (max_wal_senders > 0) requires wal_level "replica" or "logical"`,
		`FATAL:  using recovery command file "recovery.conf" is not supported`:                  `using recovery command file "recovery.conf" is not supported`,
		`PANIC:  could not locate a valid checkpoint record`:                                    "could not locate a valid checkpoint record",
		`FATAL:  directory "/srv/fast" does not exist`:                                          `directory "/srv/fast" does not exist`,
		`FATAL:  could not set permissions on directory "/srv/fast": Operation not permitted`:   `could not set permissions on directory "/srv/fast": Operation not permitted`,
		`LOG:  invalid value for parameter "work_mem": "secret"
FATAL:  configuration file "a.conf" contains errors`: `invalid value for parameter "work_mem": configuration file "a.conf" contains errors`,
		`Starting postgresql@17-main.service - PostgreSQL Cluster 17-main...
Error: invalid line 2 in /etc/postgresql/17/main/conf.d/a.conf: archive_command secret`: "invalid line 2 in /etc/postgresql/17/main/conf.d/a.conf",

		// A prefix with the name of the user lets a client forge a line.
		"[9] x\nFATAL:  could not open file \"chosen\" secret@app FATAL:  no pg_hba.conf entry": `could not open file "chosen"`,

		`FATAL:  password authentication failed for user "secret"`:                          "",
		`FATAL:  could not access file "$libdir/plugins/secret": No such file or directory`: "",
		`[9] STATEMENT:  SELECT 'FATAL:  could not open file "secret"'`:                     "",
		"STATEMENT:  SELECT '\n\tFATAL:  could not open file \"secret\"'":                   "",
	} {
		if got := lastError([]byte(log + "\n")); got != want {
			t.Errorf("%s\ngot %q, want %q", log, got, want)
		}
	}
}

// TestLostWAL: only a server that lacks its WAL gets the advice to copy the data again.
func TestLostWAL(t *testing.T) {
	s := New(Options{Alias: "db", Self: netip.MustParseAddr("10.0.0.3")})
	const lost = "PANIC:  could not locate a valid checkpoint record\n"
	faults := s.launcher.diagnoseStart(service.FailedStart{Log: []byte(lost)})
	expectCodes(t, faults, "postgres-does-not-start", "postgres-wal-lost")
	if !strings.HasSuffix(faults.String(), ": if pg_wal is lost, run on 10.0.0.3: mrkmctl rebuild db") {
		t.Errorf("got %q", faults)
	}
	const later = "FATAL:  could not create any TCP/IP sockets\n"
	expectCodes(t, s.launcher.diagnoseStart(service.FailedStart{Log: []byte(lost + later)}), "postgres-does-not-start")
}

// TestLoggingCollector: a server that writes its log itself can begin another file with each start.
func TestLoggingCollector(t *testing.T) {
	s := New(Options{DataDir: t.TempDir()})
	s.install.data = s.DataDir
	s.write(t, "current_logfiles", "stderr old.log\ncsvlog old.csv\n")
	s.write(t, "old.log", "FATAL:  last week\n")
	s.write(t, startupLog, "FATAL:  last week\n")
	start := service.LogPositionNow(s.install.owner, s.install.log)
	s.write(t, startupLog, "FATAL:  last week\nLOG:  redirecting log output to logging collector process\n")
	s.write(t, "new.log", "FATAL:  could not load pg_hba.conf\n")
	s.write(t, "current_logfiles", "stderr "+s.DataDir+"/new.log\n")
	if got := string(start.Read()); got != "LOG:  redirecting log output to logging collector process\nFATAL:  could not load pg_hba.conf\n" {
		t.Errorf("got %q", got)
	}
}

// TestDoesNotStart: the error of a server that does not start is the one in its log, and comes at once.
func TestDoesNotStart(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(s.install.config, "postgresql.conf")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, append(text, "shared_preload_libraries = 'missing'\n"...), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err == nil || !strings.HasPrefix(err.Error(), `PostgreSQL does not start: could not access file "missing": No such file or directory: see `) {
		t.Errorf("got %v", err)
	}
}

// TestSilence: nobody copies data again that the archive has.
func TestSilence(t *testing.T) {
	s := New(Options{Alias: "db"})
	file := filepath.Join(t.TempDir(), "log")
	s.follower.logAtFollow.Store(service.LogPositionNow(datadir.Owner{}, func() []string { return []string{file} }))
	if err := os.WriteFile(file, []byte("FATAL:  could not receive data from WAL stream: ERROR:  requested WAL segment 000000010000000000000005 has already been removed\nLOG:  waiting\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	failure := "get 1 with restore_command: exit status 1"
	for want, result := range map[string]*string{"copies the data by itself": nil, "gets it from the archive": new(string), failure: &failure} {
		s.halter.archive.lastFailure.Store(result)
		if got := s.follower.silence(); !strings.Contains(got.String(), want) {
			t.Errorf("got %q without %q", got, want)
		}
	}
}

// TestSilenceCodes: each kind of error of the WAL receiver has its own remedy.
func TestSilenceCodes(t *testing.T) {
	const connect = "could not connect to the primary server: connection to server failed: "
	const removed = "requested WAL segment 000000010000000000000005 has already been removed"
	for message, want := range map[string]problem.Code{
		connect + "Connection refused":                                         "primary-unreachable",
		connect + "FATAL:  no pg_hba.conf entry for host":                      "replica-refused",
		connect + "FATAL:  sorry, too many clients already":                    "postgres-primary-full",
		"could not receive data from WAL stream: ERROR:  " + removed:           "log-gone",
		`could not write to file "pg_wal/xlogtemp.1": No space left on device`: "data-disk-unwritable",
	} {
		s := New(Options{Alias: "db"})
		file := filepath.Join(t.TempDir(), "log")
		s.follower.logAtFollow.Store(service.LogPositionNow(datadir.Owner{}, func() []string { return []string{file} }))
		if err := os.WriteFile(file, []byte("FATAL:  "+message+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		expectCodes(t, s.follower.silence(), want)
	}
}

// TestMixedLog: a replica crashed while it received the file again in which a timeline began. It ends each time that it is told to follow, so its data are replaced.
func TestMixedLog(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	const message = "SELECT pg_logical_emit_message(true, 'test', ''); "
	var places [2]uint64 // where the new file ends, and where its timeline begins
	for i := range places {
		_, err := s.SQL(t.Context(), message)
		row, err2 := s.SQL(t.Context(), "SELECT pg_current_wal_insert_lsn()")
		if err = errors.Join(err, err2); err == nil {
			places[i], err = parseLSN(row[0])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	old, next := wal{filepath.Join(s.DataDir, "pg_wal"), 1, segment, 8192}, wal{filepath.Join(s.DataDir, "pg_wal"), 2, segment, 8192}
	if err := errors.Join(s.Kill(), needs.Command("cp", "-a", old.file(places[0]), next.file(places[0])).Run(), next.cut(places[0]),
		s.data.Write(s.backup.timelines.path(2), "1\t"+lsn(places[1])+"\tno recovery target specified\n")); err != nil {
		t.Fatal(err)
	}
	from := database.Source{Host: s.Self}
	from.ConnInfo = fmt.Sprint("port=", needs.ClosedPort(t, "tcp"))
	from.History = database.History{Position: database.Position{Timeline: 2, Offset: places[1]}, Forks: []database.Position{{Timeline: 1, Offset: places[1]}}}
	follow := func() error {
		t.Helper()
		own, err := s.HaltReplication(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return s.Follow(t.Context(), own, from)
	}
	if err := follow(); errors.Is(err, database.ErrNeedsCopy) {
		t.Fatalf("the server has not even tried: %v", err)
	}
	if err := needs.Poll(func() error {
		if _, running := s.process.postmaster(); running {
			return errors.New("PostgreSQL bears such a log")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := follow(); !errors.Is(err, database.ErrNeedsCopy) {
		t.Errorf("it is told to follow again: %v", err)
	}
}
