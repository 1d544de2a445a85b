package e2e

import (
	"cmp"
	"slices"
	"testing"
)

// TestMariaDB is TestPostgres with another kind of server. Its replicas confirm what their disks do not have yet, so no two hosts fail
// at the same time.
func TestMariaDB(t *testing.T) {
	parallel(t)
	s := &series{left: cmp.Or(*faults, 3), server: mariaDBServer, promote: true, kinds: slices.Concat(databaseFaults, diskFaults)}
	s.play(t)
}

func mariaDBServer(t *testing.T, l *lab, number int) dataServer { return newMariaDB(t, l, number) }
