package mysql

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/service"
)

func TestLastError(t *testing.T) {
	for _, log := range []string{
		"2026-01-02  3:04:05 0 [Note] Starting\n2026-01-02  3:04:05 0 [ERROR] unknown variable 'x=1'\n2026-01-02  3:04:05 0 [ERROR] Aborting\n",
		"2026-01-02T03:04:05.6Z 0 [ERROR] [MY-000067] [Server] unknown variable 'x=1'\n2026-01-02T03:04:05.6Z 0 [ERROR] [MY-010119] [Server] Aborting\n",
	} {
		if got := quoteErrors([]byte(log)); got != "unknown variable 'x=1'" {
			t.Errorf("got %q", got)
		}
	}
}

// TestLogOfClients: what clients bring into the log neither explains a start nor ends it.
func TestLogOfClients(t *testing.T) {
	const at = "2026-01-02  3:04:05 "
	for _, log := range []string{
		at + "9 [Warning] Access denied for user ' 0 [ERROR] Aborting\n",
		at + "6 [ERROR] Slave SQL: Error 'Operation failed' on query. Query: 'CREATE USER report IDENTIFIED BY 'secret''\n",
		at + "0 [Note] mariadbd: ready for connections.\n" + at + "9 [Warning] Access denied for user '\n" + at + "0 [ERROR] Aborting\n--tc-heuristic-recover'\n",
	} {
		if got := explainFailedStart([]byte(log)); got != "" {
			t.Errorf("got %q, from %s", got, log)
		}
	}
}

// failedStart returns the faults of a start that has written this log.
func (s *Server) failedStart(log string) problem.Faults {
	failed := service.FailedStart{Reason: explainFailedStart([]byte(log)), Log: []byte(log), Sources: "error.log"}
	return s.process.diagnoseFailedStart(failed)
}

// TestPrepared: the advice of MariaDB would make the data of hosts differ.
func TestPrepared(t *testing.T) {
	s := New(Options{Alias: "db", Self: netip.MustParseAddr("10.0.0.1")})
	found := s.failedStart(`2026-01-02  3:04:05 0 [ERROR] Found 1 prepared transactions! It means that server was not shut down properly last time and critical recovery information (last binlog or tc.log file) was manually deleted after a crash. You have to start server with --tc-heuristic-recover switch to commit or rollback pending transactions.
2026-01-02  3:04:05 0 [ERROR] Can't init tc log
2026-01-02  3:04:05 0 [ERROR] Aborting
`)
	if !recoveryNeedsLog.In(found) || !strings.HasSuffix(found.String(), "run on 10.0.0.1: mrkmctl rebuild db") {
		t.Errorf("got %q", found)
	}
}

// TestLostFiles has what MariaDB 10.11 writes without ibdata1 or ib_logfile0, or if there is too little memory. It advises to delete files.
func TestLostFiles(t *testing.T) {
	const begin, end = "2026-01-02  3:04:05 0 [ERROR] ", `
2026-01-02  3:04:05 0 [ERROR] InnoDB: Plugin initialization aborted with error Generic error
2026-01-02  3:04:05 0 [ERROR] Plugin 'InnoDB' registration as a STORAGE ENGINE failed.
2026-01-02  3:04:05 0 [ERROR] Unknown/unsupported storage engine: InnoDB
2026-01-02  3:04:05 0 [ERROR] Aborting
`
	s := New(Options{Alias: "db", Self: netip.MustParseAddr("10.0.0.3"), DataDir: "/var/lib/mysql"})
	const rebuild = ": see error.log; files in /var/lib/mysql seem lost or damaged: if they are, run on 10.0.0.3: mrkmctl rebuild db"
	for log, want := range map[string]string{
		begin + "InnoDB: redo log file './ib_logfile0' exists. Creating system tablespace with existing redo log file is not recommended. Please delete redo log file before creating new system tablespace." + end: "redo log file './ib_logfile0' exists. Creating system tablespace with existing redo log file is not recommended" + rebuild,
		begin + "InnoDB: File ./ib_logfile0 was not found" + end:                               "File ./ib_logfile0 was not found" + rebuild,
		begin + "InnoDB: Cannot allocate memory for the buffer pool" + end:                     "Cannot allocate memory for the buffer pool: see error.log",
		begin + "[MY-012224] [InnoDB] The data file './ibdata1' has the wrong space ID." + end: "The data file './ibdata1' has the wrong space ID" + rebuild,
	} {
		if got := s.failedStart(log).String(); got != "MySQL does not start: InnoDB: "+want {
			t.Errorf("got %q", got)
		}
	}
}

// TestBackupError has what mariadb-backup of MariaDB 10.11 prints.
func TestBackupError(t *testing.T) {
	const begin, end = `mariadb-backup based on MariaDB server 10.11.19-MariaDB debian-linux-gnu (x86_64)
[00] 2026-01-02 03:04:05 Loading encryption plugin
`, `[00] 2026-01-02 03:04:05 mariadb-backup: srv_start() returned 11 (Generic error).
mariadb-backup: Warning: 0 files and 3 streams is left open

Error in my_thread_global_end(): 1 threads didn't exit
`
	for output, want := range map[string]string{
		begin + `mariadb-backup: Can't find file: '/etc/mysql/keys.txt' (errno: 2 "No such file or directory")
2026-01-02  3:04:05 0 [ERROR] Plugin 'file_key_management' init function returned error.
` + end: `Can't find file: '/etc/mysql/keys.txt' (errno: 2 "No such file or directory")`,
		begin + "2026-01-02  3:04:05 0 [ERROR] InnoDB: Obtaining redo log encryption key version 1 failed\n2026-01-02  3:04:05 0 [ERROR] InnoDB: Reading log encryption info failed\n" + end: "InnoDB: Obtaining redo log encryption key version 1 failed",
		begin + "[00] 2026-01-02 03:04:05 Failed to connect\n": "[00] 2026-01-02 03:04:05 Failed to connect",
	} {
		if got := backupError(output); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestDoesNotStart: the error of a server that does not start is the one in its log, and comes at once.
func TestDoesNotStart(t *testing.T) {
	s, options := newAlone(t, func() []netip.Addr { return nil })
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	later := filepath.Join(filepath.Dir(options), "conf.d", "zzz-local.cnf") // the server reads it after that of the daemon
	if err := os.WriteFile(later, []byte("[mysqld]\nread-only = 0\nloose_super_read_only = 0\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); !readOnlyOverridden.In(problem.FaultsIn(err)) || !strings.Contains(err.Error(), "take read_only out of "+later) {
		t.Errorf("got %v", err)
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(options), "conf.d", "wrong.cnf"), []byte("[mysqld]\nno_such_setting = 1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if s.install.maria { // MySQL names its log only when it runs
		s.process.errorLog.Store(nil) // the daemon has restarted, too
	}
	if _, err := s.HaltReplication(t.Context()); !doesNotStart.In(problem.FaultsIn(err)) || !strings.Contains(err.Error(), "unknown variable 'no_such_setting=1'") {
		t.Errorf("got %v", err)
	}
}

// TestFirstAndLastError: the first error mostly has the cause, but a server can outlive it and end for another one.
func TestFirstAndLastError(t *testing.T) {
	const at, denied = "2026-01-02  3:04:05 0 [ERROR] ", `mariadbd: File '/var/lib/mysql/aria_log_control' not found (Errcode: 13 "Permission denied")`
	for _, c := range []struct {
		errors []string
		want   string
	}{
		{[]string{denied, "Plugin 'Aria' registration as a STORAGE ENGINE failed.", "Failed to initialize plugins.", "Aborting"},
			denied + "; last error: Failed to initialize plugins."},
		{[]string{"Couldn't load plugins from 'x.so'.", "unknown variable 'x=1'", "Aborting"},
			"Couldn't load plugins from 'x.so'; last error: unknown variable 'x=1'"},
		{[]string{"InnoDB: a file exists. Please delete it.", "Failed to initialize plugins."},
			"InnoDB: a file exists; last error: Failed to initialize plugins."},
		{[]string{denied, "Aborting", "unknown variable 'x=1'", "Aborting"}, "unknown variable 'x=1'"}, // two starts
		{[]string{denied, denied}, denied},
	} {
		if got := explainFailedStart([]byte(at + strings.Join(c.errors, "\n"+at) + "\n")); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestStartEndsWithWarning(t *testing.T) {
	const at = "2026-01-02  3:04:05 "
	const warning = at + "0 [Warning] Failed to normalize the argument for --secure-file-priv.\n"
	s := New(Options{Alias: "db", Self: netip.MustParseAddr("10.0.0.1")})
	for log, isQuoted := range map[string]bool{
		warning + "mariadb.service: Failed with result 'exit-code'.\n": true,
		warning + at + "0 [Note] InnoDB: Using liburing\n":             false,
		at + "0 [ERROR] unknown variable 'x=1'\n" + warning:            false,
		at + "0 [Note] mariadbd: ready for connections.\n" + warning:   false,
	} {
		if got := s.failedStart(log).String(); strings.Contains(got, "--secure-file-priv") != isQuoted {
			t.Errorf("got %q, from %s", got, log)
		}
	}
}
