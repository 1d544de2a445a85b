package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"murakumo/internal/testkit/needs"
)

// TestCombinations is TestPostgres for each product, in clusters with random combinations of settings and of kinds of faults.
// No confirmed row is lost, and each wait ends by itself or names the command that ends it. mrkmctl status and why --since
// say what the clients got: see package judge. An application writes, too, and its tables are compared one by one.
//
// With -hard, a power failure drops what was not synced, and the faults that need such disks and reboots by systemd are added.
// Then the test also fails if a fault that destroys no data needs a command, or, with one cluster, if the primary is late.
func TestCombinations(t *testing.T) {
	needs.OnlySoak(t)
	needs.Root(t)
	for _, product := range []struct {
		name   string
		server func(t *testing.T, l *lab, number int) dataServer
		pairs  bool
		faults []fault
		// Only with -hard:
		hard     []fault
		rebooted *debianServer
	}{
		{"PostgreSQL", postgresServer, true, slices.Concat(processFaults, refusedWrites), logFaults, debianPostgres},
		{"MariaDB", newMariaDB, true, acceptedWrites, logFaults, debianMariaDB},
		{"MySQL", newMySQL, true, acceptedWrites, logFaults, debianMySQL},
		{"Redis", newRedisData, false, refusedWrites, nil, debianRedis}, // its promise does not cover a write that only the replica of a dead daemon has
	} {
		t.Run(product.name, func(t *testing.T) {
			t.Parallel()
			s := &series{left: cmp.Or(*faults, 10), combined: true, allTakeOver: product.name == "Redis", pairs: product.pairs, server: product.server, kinds: slices.Concat(databaseFaults, diskFaults, lateFaults, product.faults)}
			if *hard {
				s.lossyDisks = true
				s.kinds = slices.Concat(s.kinds, powerFaults, remountFaults, fullDiskFaults, product.hard)
			}
			if *hard && strings.Contains(rebootKind, *only) {
				t.Run("reboots", func(t *testing.T) { s.playReboots(t, product.rebooted) })
			}
			s.play(t)
		})
	}
}

// combination is how a cluster is set up, and which of the rare faults it has.
type combination struct {
	roles                []role   // of the hosts with data
	voters               []int    // the numbers of the hosts that vote
	sites                []string // of all hosts, see lab.place; nil: one plain network
	shape                string   // the key sites
	strict               bool
	restores, lostVoters bool
	lossyDisks           bool // a power failure drops what was not synced
}

// role has the keys that are for one host only.
type role struct {
	reserved     bool // takes-over: false
	asynchronous bool // confirms: false
}

// combine returns the combination of a seed. The first host has no keys of its own.
func combine(seed uint64) combination {
	r := rand.New(rand.NewPCG(seed, ^uint64(0)))
	c := combination{roles: make([]role, 2+r.IntN(2)), voters: []int{1, 2, 3}, strict: r.IntN(2) == 0, restores: r.IntN(3) > 0, lostVoters: r.IntN(3) > 0}
	if n := len(c.roles); r.IntN(4) == 0 {
		c.voters = []int{1, n + 1, n + 2}
	}
	for i := range c.roles[1:] {
		c.roles[i+1] = role{reserved: r.IntN(4) == 0, asynchronous: r.IntN(4) == 0}
	}
	return c
}

// keys returns what the block of a host begins with.
func (c combination) keys(host int) string {
	return either(c.strict, "strict: true, ") + either(c.shape != "", "sites: "+c.shape+", ") + c.roles[host].String()
}

func (r role) String() string {
	return either(r.reserved, "takes-over: false, ") + either(r.asynchronous, "confirms: false, ")
}

func (c combination) String() string {
	text := fmt.Sprintf("%d data hosts, voters %v%s", len(c.roles), c.voters, either(c.strict, ", strict"))
	for i, r := range c.roles {
		text += either(r != role{}, fmt.Sprintf(", host %d {%s}", i+1, strings.TrimSuffix(r.String(), ", ")))
	}
	return text + either(c.restores, ", restores") + either(c.lostVoters, ", lost voters") + either(c.lossyDisks, ", lossy disks")
}

// either returns a text, or nothing.
func either(is bool, text string) string {
	if is {
		return text
	}
	return ""
}

// confirmers returns for how many replicas the commits of a primary can wait.
func (c combination) confirmers(primary int) (n int) {
	for i, r := range c.roles {
		fitsShape := c.shape == "" || (c.sites[i] != c.sites[primary]) == (c.shape == "zones")
		if i != primary && !r.asynchronous && fitsShape {
			n++
		}
	}
	return n
}

// hasStandby reports whether another host takes over from a primary by itself.
func (c combination) hasStandby(primary int) bool {
	others := slices.Delete(slices.Clone(c.roles), primary, primary+1)
	return c.confirmers(primary) > 0 && slices.ContainsFunc(others, func(r role) bool { return !r.reserved })
}

// checkDoctor expects that mrkmctl names a combination in which commits wait for no replica, or no host takes over. murakumo -t
// cannot refuse these: it reads the file of one host.
func (d *databases) checkDoctor(t *testing.T) {
	t.Helper()
	switch one := d.data[0]; {
	case d.confirmers(0) == 0:
		until(t, "--doctor names the combination", settle, func() string { return contains(one.mrkmctl(t, "--doctor"), "no replica confirms commits") })
	case !d.hasStandby(0): // that works, with mrkmctl promote
		until(t, "--why names the combination", settle, func() string { return contains(one.mrkmctl(t, "--why", "db"), "no host could take over") })
	}
}
