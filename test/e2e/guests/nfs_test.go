package guests

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// This file has the faults, and what has to be true after each of them.

var chosen = flag.String("faults", "", "a regular expression: only the faults with such a name")

// fault is something that happens to the active host.
type fault struct {
	name   string
	on     int  // the number of the host that has to be active before, because the page names it; 0: any
	moves  bool // the other host is active afterwards
	resets bool // the watchdog of the active host fires
	// happen causes the fault, and ends it.
	happen func(s *site, active, standby *guest)
}

var faults = []fault{
	{name: "move", on: 1, moves: true, happen: func(s *site, _, _ *guest) { s.follow("Test a switchover") }},
	{name: "frozen daemon", on: 2, moves: true, resets: true, happen: func(s *site, active, _ *guest) {
		s.follow("Test the fence")
		active.cutCables(false) // see readMonitor
	}},
	{name: "restart of the daemon", happen: func(s *site, active, _ *guest) {
		active.sh("systemctl restart murakumo")
		s.awaitWrites(int((watchdogTimeout + 5*time.Second) / Pause)) // a watchdog that nothing feeds fires meanwhile
	}},
	{name: "power failure", moves: true, happen: func(s *site, active, _ *guest) {
		active.powerOff()
		s.awaitWrites(someWrites)
		active.powerOn()
	}},
	// DRBD reaches neither its peer nor the witness. It freezes, so the units cannot stop.
	{name: "partition", moves: true, resets: true, happen: func(s *site, active, _ *guest) {
		active.cutCables(true)
		s.awaitWrites(someWrites)
		active.cutCables(false)
	}},
	// Only the dead host has the latest records. The standby gets the lease, and must not serve its copy.
	{name: "cut replication, then power failure", happen: func(s *site, active, standby *guest) {
		active.replication.cut.Store(true)
		s.awaitKernel(active, goesOnAlone)
		s.awaitWrites(someWrites)
		active.powerOff()
		s.awaitKernel(standby, isOutdated)
		active.replication.cut.Store(false)
		active.powerOn()
	}},
	{name: "reboot", moves: true, happen: func(s *site, active, _ *guest) {
		active.order(Order{Script: "systemctl reboot"}) // the agent may end before it answers
		s.awaitEntry(active, fromEmulator, reset)
	}},
}

const (
	// What DRBD logs after it has asked the witness.
	goesOnAlone = "fence-peer helper returned 4"
	isOutdated  = "fence-peer helper returned 6"

	// someWrites is more than the records that can be on their way when a fault begins.
	someWrites = 8
)

func TestNFS(t *testing.T) {
	only := regexp.MustCompile(*chosen)
	s := newSite(t)
	s.setUp()
	var outages strings.Builder
	for _, f := range faults {
		if only.MatchString(f.name) {
			fmt.Fprintf(&outages, "%5.1f s  %s\n", s.suffer(f).Seconds(), f.name)
		}
	}
	t.Logf("the longest time between two synced records, of %d, with a lease of %v and a watchdog of %v:\n%s", s.log.synced(), lease, watchdogTimeout, &outages)
	s.testJudges()
}

// setUp follows the page, and starts the client.
func (s *site) setUp() {
	s.follow("Set up")
	s.writer = s.third.order(Order{Write: "/mnt/records"})
	s.settle()
	if fired := s.log.find(0, fromEmulator, watchdog); len(fired) > 0 {
		s.t.Fatalf("a watchdog has fired during the set-up: %v", fired)
	}
}

// suffer causes a fault, judges its effects, and returns the outage.
func (s *site) suffer(f fault) time.Duration {
	s.since = s.log.now()
	active, standby := s.roles()
	if f.on == standby.number {
		active.sh("mrkmctl move files " + standby.name)
		active, standby = s.settle()
	}
	begin := s.log.now()
	s.log.add(active, fromTest, "fault: "+f.name)
	s.t.Logf("%5.0f s  %s: %s", begin.Seconds(), active.name, f.name)
	f.happen(s, active, standby)
	next, _ := s.settle()

	s.must(next.hasRecords(s.log.synced()))
	if moved := next != active; moved != f.moves {
		s.t.Fatalf("%s on %s: %s is active", f.name, active.name, next.name)
	}
	if mounts := s.log.find(begin, fromKernel, mounted); len(mounts) > 1 {
		s.t.Fatalf("%s: the file system was mounted more than once: %v", f.name, mounts)
	}
	if cycles := s.log.find(s.since, fromJournal, "ordering cycle"); len(cycles) > 0 {
		s.t.Fatalf("%s: the units of the page are in a wrong order: %v", f.name, cycles)
	}
	var fired, want []string
	for _, e := range s.log.find(s.since, fromEmulator, watchdog) {
		fired = append(fired, e.host)
	}
	if f.resets {
		want = []string{active.name}
	}
	if fmt.Sprint(fired) != fmt.Sprint(want) {
		s.t.Fatalf("%s: the watchdogs of %v have fired, want %v", f.name, fired, want)
	}
	return s.log.outage(begin)
}

// settle returns when the client writes, and the next fault can be survived.
func (s *site) settle() (active, standby *guest) {
	s.awaitWrites(someWrites)
	active, standby = s.roles()
	standby.await("grep 'cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate' /proc/drbd")
	standby.await("mrkmctl status")
	active.sh("grep -x active /sys/class/watchdog/watchdog0/state")
	standby.sh("grep -x inactive /sys/class/watchdog/watchdog0/state")
	s.awaitWrites(someWrites)
	return s.roles()
}

// roles returns the host whose kernel has the file system mounted, and the other one. It fails the test if both ever used the disk.
func (s *site) roles() (active, standby *guest) {
	s.t.Helper()
	entries := s.log.since(0)
	mounter, mountErr := user(entries, mounted, unmounted)
	primary, primaryErr := user(entries, promoted, demoted)
	s.must(errors.Join(mountErr, primaryErr))
	for i, g := range s.data {
		if g.name == mounter && g.name == primary {
			return g, s.data[1-i]
		}
	}
	s.t.Fatalf("the consoles show the mount on %q, and DRBD's primary on %q", mounter, primary)
	return nil, nil
}

// awaitWrites returns when the client has synced some more records.
func (s *site) awaitWrites(count int) {
	s.t.Helper()
	want := s.log.synced() + count
	s.poll(func() error {
		if got := s.log.synced(); got < want {
			return fmt.Errorf("the client still waits for record %d", got+1)
		}
		return nil
	})
}

func (s *site) awaitKernel(g *guest, text string) {
	s.t.Helper()
	s.awaitEntry(g, fromKernel, text)
}

// awaitEntry returns when the log of the present fault has a text.
func (s *site) awaitEntry(g *guest, from source, text string) {
	s.t.Helper()
	s.poll(func() error {
		for _, e := range s.log.find(s.since, from, text) {
			if e.host == g.name {
				return nil
			}
		}
		return fmt.Errorf("the %s of %s has not reported %q", from, g.name, text)
	})
}

var errLost = errors.New("a synced record is lost")

// hasRecords returns nil if the file in the guest's own file system begins with the records from 1 to count.
func (g *guest) hasRecords(count int) error {
	out, err := g.check(fmt.Sprintf("set -o pipefail; head -c %d /srv/files/records | tr -d ' ' | tr -s '\\0' '?'", count*os.Getpagesize()))
	if err != nil {
		return err
	}
	records := strings.Split(out, "\n")
	for n := 1; n <= count; n++ {
		if n > len(records) || records[n-1] != strconv.Itoa(n) {
			return fmt.Errorf("%w: %s lacks number %d of %d", errLost, g.name, n, count)
		}
	}
	return nil
}

// testJudges shows that the judges can fail. It overrides DRBD, and mounts an outdated copy beside the active host.
func (s *site) testJudges() {
	s.since = s.log.now()
	_, standby := s.roles()
	standby.sh("drbdadm disconnect r0")
	s.awaitWrites(someWrites)
	standby.sh("drbdsetup disk-options 0 --fencing=dont-care; drbdadm primary --force r0; mount /dev/drbd0 /srv")
	s.awaitKernel(standby, mounted)
	for _, use := range [][2]string{{mounted, unmounted}, {promoted, demoted}} {
		if _, err := user(s.log.since(0), use[0], use[1]); err == nil {
			s.t.Errorf("two hosts have reported %q, and the judge has not noticed", use[0])
		}
	}
	if err := standby.hasRecords(s.log.synced()); !errors.Is(err, errLost) {
		s.t.Errorf("the judge has found no loss in an outdated copy: %v", err)
	}
}
