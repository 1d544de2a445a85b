package e2e

import (
	"slices"
	"testing"
	"time"
)

// An administrator takes a replica for the primary. These faults need the tables of the application.

const writesOnReplica = "an administrator writes on a replica"

// refusedWrites are for PostgreSQL and Redis, whose replicas refuse that.
var refusedWrites = []fault{{name: writesOnReplica, do: writeIsRefused}}

// acceptedWrites are for MariaDB and MySQL. The replica is then known to differ, and needs a copy.
var acceptedWrites = []fault{
	{name: writesOnReplica, do: func(t *testing.T, d *databases, active int) func() {
		h := d.anyReplica(active)
		d.writeOnReplica(t, h)
		return func() { d.awaitRebuild(t, h) }
	}},
	{name: writesOnReplica + ", and the primary loses its power", do: func(t *testing.T, d *databases, active int) func() {
		h := d.anyReplica(active)
		d.writeOnReplica(t, h)
		primary := d.primary(t)
		d.powerOff(t, primary)
		return func() {
			d.bootWithLateHost(t, []*host{primary}, primary)
			d.awaitRebuild(t, h)
		}
	}},
}

func writeIsRefused(t *testing.T, d *databases, active int) func() {
	statement, refusal := "DELETE FROM customers", "read-only transaction"
	if d.volatile() {
		statement, refusal = "return redis.call('DEL', 'customers')", "READONLY"
	}
	s := d.serverOf(d.anyReplica(active))
	until(t, "the replica refuses the write", settle, func() string { return contains(s.query(t, statement), refusal) })
	return func() {}
}

// ownRows counts the rows that an administrator has written.
const ownRows = "SELECT count(*) FROM customers WHERE n = -1"

// writeOnReplica adds a row on a replica, or changes a confirmed one. It returns when mrkmctl why names the remedy.
func (d *databases) writeOnReplica(t *testing.T, h *host) {
	t.Helper()
	statement := []string{"INSERT INTO customers VALUES (-1, 0, 0, '')", "UPDATE customers SET n = -1 ORDER BY n LIMIT 1"}[d.random.IntN(2)]
	d.note(t, "the administrator runs on %s: %s", h.name, statement)
	d.operator.differs, d.effects.replicaChanged = h, true
	s := d.serverOf(h)
	until(t, "the administrator writes", settle, func() string {
		s.query(t, "SET GLOBAL super_read_only = 0") // only MySQL has it. The daemon sets it again
		answer := s.query(t, statement)
		return either(s.query(t, ownRows) != "1", "the row is not there: "+answer)
	})
	wait(t, "mrkmctl why names the copy for "+h.name, settle, func() string {
		why := d.data[0].mrkmctl(t, "--why", "db")
		if slices.Contains(d.advicesIn(t, why), advice{h, "rebuild"}) {
			return ""
		}
		time.Sleep(500 * time.Millisecond) // each question costs CPU time
		return why
	})
}

// awaitRebuild lets the operator attend, until a host no longer has the row of the administrator.
func (d *databases) awaitRebuild(t *testing.T, h *host) {
	t.Helper()
	d.operator.begin()
	until(t, h.name+" gets the rows of the primary", 3*time.Minute, func() string {
		if d.observer.holder() == h && d.serverOf(h).query(t, ownRows) == "1" {
			t.Fatalf("%s has taken over with the row of the administrator", h.name)
		}
		d.operator.attend(t, d)
		time.Sleep(500 * time.Millisecond) // each question costs CPU time
		return want(d.serverOf(h).query(t, ownRows), "0")
	})
}
