package e2e

import (
	"strings"
	"testing"
)

// TestAudit: adopt refuses an account that would write on a replica. When the database runs, doctor warns.
func TestAudit(t *testing.T) {
	parallel(t)
	d := newDatabases(t, 1, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, newMariaDB, "")
	defer d.keepFailed(t)
	one, server := d.data[0], d.servers[0]
	run := func(statement string) {
		t.Helper()
		if problem := server.query(t, statement); problem != "" {
			t.Fatalf("%s: %s", statement, problem)
		}
	}
	prints := func(command, text string) {
		t.Helper()
		until(t, command+" prints "+text, settle, func() string { return contains(one.mrkmctl(t, strings.Fields(command)...), text) })
	}
	const revoke = "REVOKE READ_ONLY ADMIN ON *.* FROM 'client'@'%'"
	server.create(t)
	run("GRANT ALL ON *.* TO client")
	run("CREATE TABLE legacy (n int) ENGINE = MyISAM")
	prints("adopt db", revoke)
	run(revoke)
	prints("adopt db", one.name+" is the primary")
	prints("doctor", "ALTER TABLE test.legacy ENGINE = InnoDB")
	run("GRANT ALL ON *.* TO client")
	prints("doctor", revoke)
}
