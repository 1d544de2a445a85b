package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestEditLosesNothing: an operator runs "slow-command > pg_hba.conf". Whenever the daemon comes, that text stays.
func TestEditLosesNothing(t *testing.T) {
	d := &Dir{Path: t.TempDir(), Owner: Owner{UID: os.Getuid(), GID: os.Getgid()}}
	file := filepath.Join(d.Path, "pg_hba.conf")
	shell, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Edit(file, "", "ours\n", 0o600); !errors.Is(err, ErrBusy) {
		t.Errorf("while the file is open: %v", err)
	}
	if !isBeingWritten(file, "/no/leases") {
		t.Error("without leases, a file that was just emptied counts as complete")
	}
	if _, err := shell.WriteString("theirs\n"); errors.Join(err, shell.Close()) != nil {
		t.Fatal(err)
	}
	if err := d.Edit(file, "", "ours\n", 0o600); !errors.Is(err, ErrBusy) {
		t.Errorf("after it was read empty: %v", err)
	}
	if all, _ := os.ReadDir(d.Path); len(all) != 1 {
		t.Errorf("files are left: %v", all)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "theirs\n" {
		t.Errorf("the file has %q: %v", text, err)
	}
}
