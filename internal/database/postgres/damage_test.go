package postgres

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestDamagedPage: only a query of the application reads the page.
func TestDamagedPage(t *testing.T) {
	s := newSingle(t)
	s.must(t, "CREATE TABLE numbers AS SELECT generate_series(1, 10)")
	file := filepath.Join(s.DataDir, s.must(t, "SELECT pg_relation_filepath('numbers')"))
	run := func(program string, arguments ...string) {
		t.Helper()
		if _, err := s.install.run(t.Context(), program, arguments...); err != nil {
			t.Fatal(err)
		}
	}
	hasChecksums := s.must(t, "SHOW data_checksums") == "on"
	run("pg_ctl", "stop", "-w", "-D", s.DataDir)
	if !hasChecksums {
		run("pg_checksums", "--enable", "--no-sync", "-D", s.DataDir)
	}
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	page[len(page)-8]++
	if err := os.WriteFile(file, page, 0o600); err != nil {
		t.Fatal(err)
	}
	run("pg_ctl", "start", "-w", "-D", s.install.config, "-l", "/dev/null")
	if damagedPages.In(s.examined(t).Mistake) {
		t.Error("it finds damage that nobody has read")
	}
	if _, err := s.SQL(t.Context(), "SELECT count(*) FROM numbers"); err == nil {
		t.Fatal("the page is not damaged")
	}
	if err := needs.Poll(func() error {
		x := s.examined(t)
		if st, err := s.Poll(t.Context()); !damagedPages.In(x.Mistake) || !damagedPages.In(st.Differs) {
			return fmt.Errorf("the examination finds %q, and the poll %q: %v", x.Mistake, st.Differs, err)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}
