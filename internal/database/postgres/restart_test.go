package postgres

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/logtest"
)

// TestExpectStart: before a planned move, a primary tells that its server would not start again, so that it is not lost.
func TestExpectStart(t *testing.T) {
	t.Parallel()
	s := newSingle(t)
	conf, access, key := filepath.Join(s.install.config, "postgresql.conf"), filepath.Join(s.install.config, "pg_hba.conf"), filepath.Join(s.DataDir, "key")
	s.write(t, "key", "")
	if err := errors.Join(s.data.Owner.Chown(key), os.Chmod(key, 0o640)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file, line string
		mode       os.FileMode
		want       string
	}{
		{conf, "work_mem = 5XB\n", 0o600, " of " + conf + " is wrong (work_mem"},
		{conf, "shared_preload_libraries = 'plpgsql, pg_missing'\n", 0o600, "there is no library pg_missing)"},
		{conf, "shared_preload_libraries = 'plpgsql,\tplpgsql'\n", 0o600, ""},
		{access, "local all all scram-sha256\n", 0o600, " of " + access + " is wrong"},
		{access, "", 0o000, "may not read " + access},
		{conf, "ssl = on\nssl_cert_file = key\nssl_key_file = key\n", 0o600, key + " is the key, and give it the mode 600"},
	} {
		text, err := os.ReadFile(c.file)
		if err = errors.Join(err, os.WriteFile(c.file, append(slices.Clip(text), c.line...), 0o600), os.Chmod(c.file, c.mode)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.SQL(t.Context(), "SELECT pg_reload_conf()::text"); err != nil {
			t.Fatal(err)
		}
		err = errors.Join(s.process.awaitReload(t.Context()), s.ExpectStart(t.Context()))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s%s: %v", c.file, c.line, err)
		}
		if err := errors.Join(os.WriteFile(c.file, text, 0o600), os.Chmod(c.file, 0o600)); err != nil {
			t.Fatal(err)
		}
	}

	t.Log("the daemon ends, and cannot refuse that. Its log has the reason")
	var log logtest.Log
	s.Log = log.Logger()
	text, err := os.ReadFile(access)
	if err := errors.Join(err, os.WriteFile(access, append(text, "local all all scram-sha256\n"...), 0o600), s.Stop(t.Context())); err != nil {
		t.Fatal(err)
	}
	log.Want(t, 1, "will not start again", " of "+access+" is wrong")
}
