package mysql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// tend does what the driver does each second.
func (s testServer) tend(t *testing.T) {
	t.Helper()
	if _, err := s.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.Reconcile(t.Context())
}

// tendAfterPause expects that the calls of a pause leave a server alone that needs tending, and then tends it.
func (s testServer) tendAfterPause(t *testing.T) {
	t.Helper()
	before := s.everything(t)
	_, err := s.Poll(t.Context())
	_, err2 := s.Examine(t.Context())
	_, err3 := s.flaw(t.Context()) // a look at a replica begins it now and then
	if err := errors.Join(err, err2, err3); err != nil {
		t.Fatal(err)
	}
	after := s.everything(t)
	for _, line := range slices.Concat(before, after) {
		if was := slices.Contains(before, line); was != slices.Contains(after, line) {
			t.Errorf("a look has %s %s", choose(was, "removed", "added"), line)
		}
	}
	s.tend(t)
}

// everything returns the accounts, the promotions, the settings with the position, and the files of the daemon.
func (s testServer) everything(t *testing.T) (lines []string) {
	t.Helper()
	s.noting.Lock() // what writes in the background has ended
	defer s.noting.Unlock()
	c, err := s.connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for _, query := range []template{"SELECT * FROM mysql.user", "SELECT * FROM murakumo.promotion", "SHOW GLOBAL VARIABLES"} {
		_, rows, err := c.query(t.Context(), query)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			lines = append(lines, fmt.Sprint(row))
		}
	}
	for _, pattern := range []string{filepath.Join(s.DataDir, "murakumo.*"), filepath.Join(s.StateDir, "database-*"), s.home.options} {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			if text, err := os.ReadFile(file); err == nil {
				lines = append(lines, file+": "+string(text))
			}
		}
	}
	return lines
}
