package mysql

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// pollAndReconcile does what the driver does each second.
func (s testServer) pollAndReconcile(t *testing.T) {
	t.Helper()
	if _, err := s.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.Reconcile(t.Context())
}

// reconcileAfterPause expects that the calls of a pause leave a server alone that needs reconciling, and then reconciles it.
func (s testServer) reconcileAfterPause(t *testing.T) {
	t.Helper()
	before := s.everything(t)
	_, err := s.Poll(t.Context())
	_, err2 := s.Examine(t.Context())
	_, err3 := s.readiness.check(t.Context()) // a poll at a replica begins it now and then
	if err := errors.Join(err, err2, err3); err != nil {
		t.Fatal(err)
	}
	after := s.everything(t)
	for _, line := range slices.Concat(before, after) {
		if was := slices.Contains(before, line); was != slices.Contains(after, line) {
			t.Errorf("a look has %s %s", choose(was, "removed", "added"), line)
		}
	}
	s.pollAndReconcile(t)
}

// everything returns the accounts, the promotions, the settings with the position, and the files of the daemon.
func (s testServer) everything(t *testing.T) (lines []string) {
	t.Helper()
	s.writer.busy.Lock() // what writes in the background has ended
	defer s.writer.busy.Unlock()
	c, err := s.connector.connect(t.Context())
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
	for _, pattern := range []string{filepath.Join(s.DataDir, "murakumo.*"), filepath.Join(s.StateDir, "database-*"), s.install.optionFile} {
		files, _ := filepath.Glob(pattern) // the patterns are valid
		for _, file := range files {
			if text, err := os.ReadFile(file); err == nil {
				lines = append(lines, file+": "+string(text))
			}
		}
	}
	return lines
}
