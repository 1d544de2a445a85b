package mysql

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"syscall"

	"murakumo/internal/core/problem"
)

// This file is about the directory for the server's temporary files. Most clients never need it, so polls,
// halts and promotions must not need it either.
//
// MariaDB fills a temporary table for each query of information_schema, and puts it into tmpdir if the table
// has a column of type TEXT, selected or not: processlist, events, plugins and system_variables. Only what
// informs operators may query these. MySQL keeps such tables in memory, or among its data.

// keepTablesInMemory lets the other temporary tables of a session grow to 256 MB before the server moves them
// to tmpdir. The list of privileges grows with the accounts, and operators can have set a small limit.
func (c *session) keepTablesInMemory(ctx context.Context) {
	// The server refuses it if its options set a lower maximum.
	_ = c.exec(ctx, "SET SESSION tmp_table_size = 268435456, max_heap_table_size = 268435456")
}

// loadTmpdirLine returns the line of the option file that lets a replica apply without tmpdir, or "" if
// the operator has chosen a directory. An applier starts only if it can create a file there.
func (f *optionFile) loadTmpdirLine() string {
	for _, x := range f.install.readOptions().settings {
		if x.File != f.install.optionFile && strings.HasSuffix(x.Name, "_load_tmpdir") {
			return ""
		}
	}
	return fmt.Sprintf("%s_load_tmpdir = \"%s\"\n", choose(f.install.maria, "slave", "replica"), f.opts.DataDir)
}

// lacksTmpdir matches the error of an applier that cannot create that file.
var lacksTmpdir = regexp.MustCompile(`^Unable to use (slave|replica)'s temporary directory`).MatchString

// sortsInFile sorts about 100 kB, which need a file in tmpdir if the buffer has 32 kB.
const sortsInFile template = `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 30)
 SELECT a.i FROM n a, n b ORDER BY sha2(a.i * b.i, 256)`

// checkTmpdir returns a fault if the server cannot write to its tmpdir. The server itself has to try:
// systemd can give it a /tmp of its own, and AppArmor other rights than its user has.
func (c *session) checkTmpdir(ctx context.Context) problem.Faults {
	if c.exec(ctx, "SET SESSION sort_buffer_size = 32768") != nil {
		return nil
	}
	failure := c.exec(ctx, sortsInFile)
	dir, err := c.value(ctx, "SELECT @@global.tmpdir")
	_ = c.exec(ctx, "SET SESSION sort_buffer_size = DEFAULT")
	if failure == nil || err != nil {
		return nil
	}
	for _, errno := range []syscall.Errno{syscall.EACCES, syscall.ENOENT, syscall.EROFS, syscall.ENOSPC, syscall.EDQUOT} {
		if strings.Contains(strings.ToLower(failure.Error()), errno.Error()) {
			return unwritableTmpdir.With(fileError{Product: choose(c.maria, "MariaDB", "MySQL"), File: dir, Error: errno})
		}
	}
	return nil
}
