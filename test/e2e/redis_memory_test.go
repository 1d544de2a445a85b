package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"murakumo/internal/testkit/needs"
)

// This file has the faults in which the memory of one Redis is the last copy of confirmed writes.

// newRedisPair returns two data hosts and a voter. The servers have confirmed rows that are in no save.
func newRedisPair(t *testing.T, settings ...string) *databases {
	t.Helper()
	server := func(t *testing.T, l *lab, number int) dataServer {
		r := newRedisData(t, l, number).(*redisData)
		r.configure(t, append(settings, `save ""`, "enable-debug-command yes")...)
		return r
	}
	d := newDatabases(t, 0, combination{roles: make([]role, 2), voters: []int{1, 2, 3}}, server, "")
	d.firstStart(t)
	d.healthyPair(t)
	d.data[0].says(t, "only for writes after which the client sends WAIT", "why", "db")
	redisCLI(t, d.data[0], "SAVE")
	d.writeRows(t)
	d.awaitRows(t, 100)
	d.writers.stop()
	return d
}

// healthyPair waits until each of the two data hosts can be lost.
func (d *databases) healthyPair(t *testing.T) {
	t.Helper()
	until(t, "one host can be lost", 2*time.Minute, func() string {
		return contains(d.data[0].mrkmctl(t, "--why", "db"), "Synchronous standby: ")
	})
}

// TestRedisLoadsCopy: the primary crashes while its only replica loads a full copy. The takeover
// waits for the replica.
func TestRedisLoadsCopy(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	const keys, microsecondsPerKey = 1000, 8000
	d := newRedisPair(t, "loading-process-events-interval-bytes 1024", "rdbcompression no")
	defer d.keepFailed(t)
	primary, replica := d.data[0], d.data[1]
	redisCLI(t, primary, "DEBUG", "POPULATE", fmt.Sprint(keys), "key", "100")
	redisCLI(t, replica, "CONFIG", "SET", "key-load-delay", fmt.Sprint(microsecondsPerKey))
	redisCLI(t, primary, "DEBUG", "CHANGE-REPL-ID") // as if the backlog had overflowed
	redisCLI(t, primary, "CLIENT", "KILL", "TYPE", "replica")
	until(t, "the daemon of the replica sees that it loads", settle, func() string {
		table := replica.mrkmctl(t, "-L")
		return contains(redisCLI(t, replica, "INFO", "persistence"), "\nloading:1") +
			either(strings.Contains(table, "(replica"), table)
	})

	kill([]int{d.servers[0].postmaster()}, syscall.SIGKILL)
	until(t, "the replica has loaded the copy", time.Minute, func() string {
		return contains(redisCLI(t, replica, "INFO", "persistence"), "\nloading:0")
	})
	redisCLI(t, replica, "CONFIG", "SET", "key-load-delay", "0")
	d.healthyPair(t)
	d.complete(t)
}

// TestRedisSlowCommand: a command blocks the primary for longer than a hang takes, and the client
// repeats it on the next primary. That server is the last copy, and may finish the command.
func TestRedisSlowCommand(t *testing.T) {
	needs.OnlySoak(t)
	parallel(t)
	d := newRedisPair(t, "repl-diskless-sync-delay 5") // the default
	defer d.keepFailed(t)
	client := d.hosts[2]
	if why := client.mrkmctl(t, "--why", "db"); !strings.Contains(why, "best effort") {
		t.Errorf("why promises too much:\n%s", why)
	}
	sleep := func() string { return redisCLI(t, client, "-h", vip, "DEBUG", "SLEEP", "25") }
	t.Log("the first attempt:", sleep())
	until(t, "the replica takes over", time.Minute, func() string {
		return either(d.observer.holder() != d.data[1], "it does not have the address")
	})

	last := d.servers[1].postmaster()
	second := make(chan string, 1)
	go func() { second <- sleep() }()
	var why string
	until(t, "the second attempt ends", time.Minute, func() string {
		if !lastCopyHangs.MatchString(why) {
			why = client.mrkmctl(t, "--why", "db")
		}
		return either(len(second) == 0, "it goes on")
	})
	t.Log(why)
	if found := lastCopyHangs.FindStringSubmatch(why); found == nil || found[1] != fmt.Sprint(last) {
		t.Errorf("why has not named the command that kills process %d", last)
	}
	if reply := <-second; reply != "OK" || d.servers[1].postmaster() != last {
		t.Errorf("the last copy was disturbed, and the client got: %s", reply)
	}
	d.healthyPair(t)
	if history := client.mrkmctl(t, "why", "db", "--since", "5m", "--story"); !strings.Contains(history, "the daemon killed the database server") {
		t.Errorf("the history lacks the kill of the first primary:\n%s", history)
	}
	d.complete(t)
}
