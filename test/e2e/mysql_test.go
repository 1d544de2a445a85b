package e2e

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"murakumo/internal/needs"
)

// TestMariaDB is TestPostgres with another kind of server. Its replicas confirm what their disks do not have yet, so no two hosts fail
// at the same time.
func TestMariaDB(t *testing.T) {
	parallel(t)
	s := &series{left: cmp.Or(*faults, 3), server: mariaDBServer, promote: true, kinds: slices.Concat(databaseFaults, diskFaults)}
	s.play(t)
}

func mariaDBServer(t *testing.T, l *lab, number int) dataServer { return newMariaDB(t, l, number) }

// strictServer is a server whose commits wait if too few replicas are there.
type strictServer struct{ dataServer }

func (s strictServer) block() string {
	return strings.Replace(s.dataServer.block(), "{", "{strict: true, ", 1)
}

// TestMariaDBStrict: the only replica needs a copy while clients write. They wait for it, and go on without a person.
func TestMariaDBStrict(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := newDatabases(t, needs.Seed(t), 2, []int{1, 3, 4}, func(t *testing.T, l *lab, number int) dataServer {
		return strictServer{newMariaDB(t, l, number)}
	}, "")
	d.firstStart(t)
	d.writeRows(t)
	d.healthy(t)
	d.awaitCopies(t, 0)
	d.loseDisk(t, d.data[1])
	d.boot(t, d.data[1])
	t.Log("the replica has lost its disk, and clients write again after", d.healthy(t))

	d.awaitCopies(t, 0)
	d.unplug(t, d.data[0])
	d.servers[0].query(t, "INSERT INTO numbers VALUES (-1)") // nobody confirms it
	d.powerOff(t, d.data[0])
	d.observer.wait(t, "the other host takes over", time.Minute)
	d.boot(t, d.data[0])
	t.Log("the primary has lost its power during a commit, and clients write again after", d.healthy(t))
	d.writers.stop()
	d.complete(t)
}
