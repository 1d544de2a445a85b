package needs

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
)

// DebianSuite returns the suite of the sandbox: trixie, unless DEBIAN_SUITE has named another one to test/sandbox/run.
func DebianSuite() string { return cmp.Or(os.Getenv("DEBIAN_SUITE"), "trixie") }

// PostgresVersion returns the major version of the sandbox's PostgreSQL, as Debian has it in paths and units.
func PostgresVersion(t testing.TB) string {
	t.Helper()
	Program(t, "pg_ctlcluster", "postgresql")
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if len(servers) != 1 {
		t.Fatalf("the sandbox has the servers %q, want one version of PostgreSQL", servers)
	}
	return filepath.Base(filepath.Dir(filepath.Dir(servers[0])))
}
