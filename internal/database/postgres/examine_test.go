package postgres

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/dbreport"
	"murakumo/internal/database/servertest"
)

// mountDisk mounts an empty disk of a size, such as "1m", for the user of the server.
func (s testServer) mountDisk(t *testing.T, dir, size string) {
	t.Helper()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=700,size="+size); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil { // the server may still run
			t.Error(err)
		}
	})
	if err := s.data.Owner.Chown(dir); err != nil {
		t.Fatal(err)
	}
}

// The examination shows what would prevent the next copy, and whether a cut needs one.
func TestRoomForNextCopy(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	noRoom := func() problem.Problem {
		t.Helper()
		x, err := s.Examine(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return servertest.Find(x.Problems, dbreport.NoRoom.Code)
	}
	control := func(args ...string) {
		t.Helper()
		args = append(args, "-w", "-D", s.install.config, "-l", "/dev/null")
		if _, err := s.install.run(t.Context(), "pg_ctl", args...); err != nil {
			t.Fatal(err)
		}
	}
	space := filepath.Join(filepath.Dir(s.DataDir), "space")
	s.mountDisk(t, space, "1m")
	if _, err := s.SQL(t.Context(), "CREATE TABLESPACE small LOCATION '"+space+"'"); err != nil {
		t.Fatal(err)
	}
	if p := noRoom(); strings.Contains(p.Arguments["detail"], space) {
		t.Errorf("no room: %q", p.Arguments["detail"])
	}

	t.Log("a tablespace takes over half of its disk")
	s.shell(t, "head -c 600k /dev/zero >../space/rows")
	if p := noRoom(); !strings.Contains(p.Arguments["detail"], space) || p.Faults.Any() || p.Severity != problem.Info {
		t.Errorf("%v: no room: %q, because of %v", p.Severity, p.Arguments["detail"], p.Faults.Codes())
	}

	t.Log("the data directory is a mount point, and pg_rewind cannot work")
	control("stop")
	s.shell(t, "rm ../space/rows; echo wal_log_hints = off >>postgresql.conf; mv ../data ../moved")
	s.mountDisk(t, s.DataDir, "1g")
	s.shell(t, "cp -a ../moved/. ../data")
	control("start")
	p := noRoom()
	expectCodes(t, p.Faults, "data-at-mount-point")
	checksums, err := s.SQL(t.Context(), "SHOW data_checksums") // they are on by default since version 18
	cutCostsCopy := p.Severity == problem.Warning
	if err != nil || cutCostsCopy != (checksums[0] == "off") {
		t.Errorf("with checksums %v, a cut costs a copy: %t, %v", checksums, cutCostsCopy, err)
	}
}
