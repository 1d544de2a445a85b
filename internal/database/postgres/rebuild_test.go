package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"murakumo/internal/database"
	"murakumo/internal/testkit/needs"
)

// TestRebuild: a replica is not given up for a copy with which its server would not start, and no copy is repeated because of that.
func TestRebuild(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	c.Take(0)
	c.AwaitSettled(0)
	second := c.Hosts[1]
	s := second.Server.(testServer)
	if err := s.CanCopy(); err != nil {
		t.Errorf("a good replica: %v", err)
	}
	second.Stop()

	t.Log("a tool for the configuration of hosts has replaced the files, and closed their folder")
	conf, access := filepath.Join(s.install.config, "postgresql.conf"), filepath.Join(s.install.config, "pg_hba.conf")
	text, err := os.ReadFile(conf)
	if err := errors.Join(err, os.WriteFile(conf, append(text[:len(text):len(text)], "shared_preload_libraries = missing\n"...), 0o644), os.WriteFile(access, []byte("local all all peer\nlocal all x scram-sha256\n"), 0o644),
		s.data.Owner.Chown(filepath.Dir(s.install.config)), os.Chown(s.install.config, 0, 4), os.Chmod(s.install.config, 0o755)); err != nil {
		t.Fatal(err)
	}
	err = s.CanCopy()
	for _, want := range []string{"postgres cannot change the files in " + s.install.config, " of " + access + " is wrong"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("it names not all that is to do at once: %v, want %q", err, want)
		}
	}
	before, _ := s.process.postmaster()
	from, err := c.Hosts[0].Runner.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Copy(t.Context(), from); err == nil || errors.Is(err, database.ErrCopyDoesNotStart) {
		t.Errorf("a copy begins: %v", err)
	}
	if after, running := s.process.postmaster(); !running || after != before {
		t.Error("the replica was stopped")
	}

	t.Log("the server does not start with the copy")
	if err := errors.Join(os.Chown(s.install.config, s.data.Owner.UID, 4), os.WriteFile(access, []byte("local all all peer\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	second.Start()
	second.Runner.Rebuild()
	if err := needs.Poll(func() error {
		if st := second.Runner.State(); !strings.Contains(st.Wait.Why, "missing") || st.Server.Empty || st.Recovery.RebuildOrdered {
			return errors.New(st.String() + ": " + st.Wait.Why)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.data.Owner.Do(func() error { return os.WriteFile(filepath.Join(s.DataDir, "copied"), nil, 0o600) }), os.WriteFile(conf, text, 0o644)); err != nil {
		t.Fatal(err)
	}
	c.AwaitSettled(0)
	if _, err := os.Stat(filepath.Join(s.DataDir, "copied")); err != nil {
		t.Errorf("the data were copied once more: %v", err)
	}
}

// TestRebuildStrict: with strict, the primary counts on its only replica for ever. An operator replaces the data of that one, whose server does not start.
func TestRebuildStrict(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, 1)
	for _, h := range c.Hosts {
		h.Stop()
	}
	c.SetStrict()
	for _, h := range c.Hosts {
		h.Start()
	}
	c.Take(0)
	c.AwaitSettled(0)
	second := c.Hosts[1]
	s := second.Server.(testServer)
	second.Stop()
	if err := errors.Join(s.Kill(), os.Rename(filepath.Join(s.DataDir, "pg_wal"), filepath.Join(s.DataDir, "lost"))); err != nil {
		t.Fatal(err)
	}
	second.Start()
	if err := needs.Poll(func() error { // until then, the copy begins at once
		if st := second.Runner.State(); !st.Wait.ServerFailed {
			return errors.New(st.String() + ": " + st.Wait.Why)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	second.Runner.Rebuild()
	c.AwaitSettled(0)
}
