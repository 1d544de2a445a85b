package mysql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
)

// TestRebuildRefused: a copy that would fail does not cost a replica its data. Administrators of a group may change the configuration, so root does not
// write there for the daemon.
func TestRebuildRefused(t *testing.T) {
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	two := c.Hosts[1]
	s := two.Server.(testServer)
	if err := s.CanCopy(); err != nil {
		t.Errorf("nothing speaks against a copy, and got %v", err)
	}
	two.Stop()
	run, options := s.process.runID(), filepath.Dir(s.install.optionFile)
	if err := errors.Join(os.Chown(options, 0, 1), os.Chmod(options, 0o770)); err != nil {
		t.Fatal(err)
	}
	err := s.CanCopy()
	for _, want := range []string{"may not read " + options + " any more", options + " is writable by its group"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--rebuild does not name all reasons at once: %v, want %q", err, want)
		}
	}
	from, err := c.Hosts[0].Runner.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	from.IsRebuild, from.Discards = true, true // otherwise the copy is made beside the data
	if _, err := s.Copy(t.Context(), from); err == nil {
		t.Error("the copy has succeeded")
	}
	if _, _, err := s.Repair(t.Context(), database.Source{Host: from.Host, PositionReport: database.PositionReport{SystemID: "other", ConnInfo: from.ConnInfo}}); err == nil {
		t.Error("the repair has succeeded")
	}
	if kept := s.dir.AsideDirs(); s.process.runID() != run || len(kept) > 0 {
		t.Errorf("the replica has lost its data: %v", kept)
	}
}
