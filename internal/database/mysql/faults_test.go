package mysql

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"murakumo/internal/core/problem"
	"murakumo/internal/database"
	"murakumo/internal/database/fault"
	"murakumo/internal/testkit/needs"
)

// TestFaultsHaveOwnCodes: an alert can tell a wrong setting, a full disk and a refused login apart.
func TestFaultsHaveOwnCodes(t *testing.T) {
	s, options := newAlone(t, func() []netip.Addr { return nil })
	await := func(want ...problem.Code) {
		t.Helper()
		if err := needs.Poll(func() error {
			st, err := s.Poll(t.Context())
			if got := problem.FirstOf(fault.Of(err), st.Unready); !slices.Equal(got.Codes(), want) {
				return fmt.Errorf("got %v, want %v: %v", got.Codes(), want, got)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}

	// The binary log gets a small disk of its own.
	disk := filepath.Join(filepath.Dir(options), "logs")
	if err := errors.Join(os.Mkdir(disk, 0o755), syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=80m")); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(disk, syscall.MNT_DETACH)
	own := filepath.Join(filepath.Dir(options), "conf.d", "log.cnf")
	if err := os.WriteFile(own, []byte("[mysqld]\nlog_bin = "+disk+"/log\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	kill(t, s)
	s.begin(t)
	s.must(t, "CREATE DATABASE test")
	if err := s.SetSyncGroup(t.Context(), 1, database.SyncGroup{}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.HaltReplication(t.Context()); err != nil {
		t.Fatal(err)
	}
	await()

	t.Log("a wrong setting")
	s.must(t, "SET GLOBAL sync_binlog = 0")
	await("wrong-setting")
	s.must(t, "SET GLOBAL sync_binlog = 1")
	await()

	t.Log("a full disk")
	ballast := filepath.Join(disk, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 32<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	await("data-disk-full")

	t.Log("a refused login")
	c, err := s.connector.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	if err := errors.Join(c.setSuperReadOnly(t.Context(), false), c.exec(t.Context(),
		"SET SESSION sql_log_bin = 0",
		"DROP USER IF EXISTS mysql@localhost",
		"ALTER USER root@localhost IDENTIFIED BY 'Secret-1'",
		"ALTER USER murakumo_local@localhost IDENTIFIED BY 'Secret-2'",
	)); err != nil {
		t.Fatal(err)
	}
	await("login-refused")
}

// TestCopyOntoFullDisk: the stream breaks, too, but the remedy is on this host.
func TestCopyOntoFullDisk(t *testing.T) {
	if !isMariaDB(*program) {
		t.Skip(needs.LeftOut + "with MySQL, what only MariaDB does") // MySQL has no stream of its own
	}
	c := newCluster(t, 2, 1)
	c.Hosts[1].Stop()
	c.Take(0)
	s := c.Hosts[1].Server.(testServer)
	if err := syscall.Mount("tmpfs", s.DataDir, "tmpfs", 0, "size=2m,mode=700"); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(s.DataDir, syscall.MNT_DETACH)
	if err := s.install.owner.Chown(s.DataDir); err != nil {
		t.Fatal(err)
	}
	if err := needs.Poll(func() error {
		from, err := c.Hosts[0].Runner.Source(t.Context())
		if err == nil {
			_, err = s.Copy(t.Context(), from)
		}
		if got := problem.FaultsIn(err); !fault.DiskUnwritable.In(got) {
			return fmt.Errorf("got %v: %v", got.Codes(), err)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// TestReplicationFaults has errors with which a replica stops receiving.
func TestReplicationFaults(t *testing.T) {
	s := New(Options{Alias: "db", DataDir: "/var/lib/mysql"})
	for _, c := range []struct {
		errno, text string
		want        problem.Code
	}{
		{errno: "2003", text: "error connecting to master", want: fault.PrimaryUnreachable.Code},
		{errno: "1040", text: "Too many connections", want: fault.PrimaryFull.Code},
		{errno: "1045", text: "Access denied for user", want: fault.ReplicaRefused.Code},
		{errno: "1236", text: "Could not find first log file name in binary log index file", want: fault.LogGone.Code},
		{errno: "13117", text: "source and replica have equal MySQL server UUIDs", want: sameUUID.Code},
		{errno: "1595", text: "Relay log write failure", want: fault.Unforeseen.Code},
	} {
		got := s.readiness.replicationFault(replicaStatus{"Last_IO_Errno": c.errno, "Last_IO_Error": c.text})
		if len(got) != 1 || got[0].Code != c.want || !strings.Contains(got[0].Reason, c.text) {
			t.Errorf("%s: got %v, want %s: %v", c.text, got.Codes(), c.want, got)
		}
	}
}

// A disk error that the primary sends during a copy is no fault of the local disk.
func TestDiagnoseCopy(t *testing.T) {
	sent := errors.New("Error 3862 (HY000): Clone Donor Error: 1024 : Error reading file (errno: 5 - Input/output error)")
	if got := problem.FaultsIn(diagnoseCopy(sent)); got.Any() {
		t.Errorf("the primary's disk: %v", got.Codes())
	}
	local := errors.New("mbstream: No space left on device")
	if got := problem.FaultsIn(diagnoseCopy(local)); !fault.DiskUnwritable.In(got) {
		t.Errorf("the local disk: %v", got.Codes())
	}
}
