package postgres

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/fault"
	"murakumo/internal/testkit/needs"
)

// expectCodes fails the test unless the faults have exactly these codes, and each has a remedy.
func expectCodes(t *testing.T, got problem.Faults, want ...problem.Code) {
	t.Helper()
	lacksRemedy := func(f problem.Fault) bool { return f.Remedy == "" }
	if !slices.Equal(got.Codes(), want) || slices.ContainsFunc(got, lacksRemedy) {
		t.Errorf("got the faults %v (%s), want %v", got.Codes(), got, want)
	}
}

// awaitUnready polls a replica until it reports exactly these faults.
func (s testServer) awaitUnready(t *testing.T, want ...problem.Code) {
	t.Helper()
	err := needs.Poll(func() error {
		st, err := s.Poll(t.Context())
		if err != nil || !slices.Equal(st.Unready.Codes(), want) {
			return fmt.Errorf("got the faults %v (%s), want %v: %v", st.Unready.Codes(), st.Unready, want, err)
		}
		expectCodes(t, st.Unready, want...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestFaultCodes: an alert can tell a wrong setting, a full disk and a refused login apart.
func TestFaultCodes(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=512m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	if err := s.Kill(); err != nil {
		t.Fatal(err)
	}
	s.shell(t, fmt.Sprintf("chmod 755 %[1]s/..; mv %[2]s %[1]s; ln -s %[1]s/pg_wal %[2]s", disk, s.data.walDir()))
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.awaitUnready(t)

	t.Log("a wrong setting")
	change := func(statement string) {
		t.Helper()
		for _, statement := range []string{statement, "SELECT pg_reload_conf()"} {
			if _, err := s.SQL(t.Context(), statement); err != nil {
				t.Fatal(err)
			}
		}
	}
	change("ALTER SYSTEM SET recovery_min_apply_delay = '1h'")
	s.awaitUnready(t, "wrong-setting")
	change("ALTER SYSTEM RESET recovery_min_apply_delay")

	t.Log("a full disk")
	var usage unix.Statfs_t
	if err := unix.Statfs(disk, &usage); err != nil {
		t.Fatal(err)
	}
	resize := func(bytes uint64) {
		t.Helper()
		if err := unix.Mount("", disk, "", unix.MS_REMOUNT, fmt.Sprint("size=", bytes)); err != nil {
			t.Fatal(err)
		}
	}
	resize((usage.Blocks-usage.Bfree)*uint64(usage.Bsize) + 32<<20)
	s.awaitUnready(t, "data-disk-full")
	resize(512 << 20)

	t.Log("a refused login, while the connection of the polls stays open")
	if err := os.WriteFile(filepath.Join(s.install.config, "pg_hba.conf"), []byte("local all all reject\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	p, _ := s.process.postmaster()
	if err := unix.Kill(p.pid, unix.SIGHUP); err != nil {
		t.Fatal(err)
	}
	s.awaitUnready(t, "login-refused")

	t.Log("a refused login, after a start of the daemon")
	s.poll.closeConn()
	_, err := s.Poll(t.Context())
	expectCodes(t, problem.FaultsIn(err), "login-refused")
}

// A disk error that the primary sends during a copy is no fault of the local disk.
func TestDiagnoseCopy(t *testing.T) {
	sent := errors.New("pg_basebackup: error: backup failed: ERROR:  could not read file: Input/output error")
	if got := problem.FaultsIn(diagnoseCopy(sent)); got.Any() {
		t.Errorf("the primary's disk: %v", got.Codes())
	}
	local := errors.New("pg_basebackup: error: could not write to file: No space left on device")
	if got := problem.FaultsIn(diagnoseCopy(local)); !fault.DiskUnwritable.In(got) {
		t.Errorf("the local disk: %v", got.Codes())
	}
}
