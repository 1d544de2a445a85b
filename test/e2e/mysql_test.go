package e2e

import (
	"cmp"
	"slices"
	"testing"
)

// TestMariaDB is TestPostgres with another kind of server.
func TestMariaDB(t *testing.T) {
	parallel(t)
	s := &series{left: cmp.Or(*faults, 3), server: newMariaDB, promote: true, kinds: slices.Concat(databaseFaults, diskFaults)}
	s.play(t)
}
