package guests

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file has what happened in all guests, on the clock of the test, and the judge that reads it.

// source is where an entry comes from.
type source string

const (
	fromTest     source = "test"
	fromEmulator source = "emulator"
	fromKernel   source = "kernel"
	fromJournal  source = "journal"
)

// The entries from the emulator. The first two are events of QMP.
const (
	watchdog = "WATCHDOG"
	reset    = "RESET" // by the watchdog or the daemon, or at the end of a reboot
	powerOff = "power off"
	expired  = "a dead watchdog has expired"
)

// The messages of the kernel with which the use of the disk begins and ends.
const (
	mounted   = "EXT4-fs (drbd0): mounted filesystem"
	unmounted = "EXT4-fs (drbd0): unmounting filesystem"
	promoted  = "role( Secondary -> Primary )"
	demoted   = "role( Primary -> Secondary )"
)

type entry struct {
	at   time.Duration
	host string
	from source
	text string
}

func (e entry) String() string {
	return fmt.Sprintf("%7.2f %s %-8s %s", e.at.Seconds(), e.host, e.from, e.text)
}

// log is in the order of time.
type log struct {
	begin time.Time
	copy  io.Writer // gets each entry at once

	mu      sync.Mutex
	entries []entry
	writes  []time.Duration // when the client reported each synced record
}

func (l *log) now() time.Duration { return time.Since(l.begin) }

func (l *log) add(g *guest, from source, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, entry{l.now(), g.name, from, strings.TrimSpace(text)})
	fmt.Fprintln(l.copy, l.entries[len(l.entries)-1])
}

func (l *log) addWrite() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writes = append(l.writes, l.now())
}

// since returns the entries from a time on.
func (l *log) since(begin time.Duration) []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.entries), func(e entry) bool { return e.at < begin })
}

// find returns the entries from a time on that contain a text.
func (l *log) find(begin time.Duration, from source, text string) []entry {
	return slices.DeleteFunc(l.since(begin), func(e entry) bool { return e.from != from || !strings.Contains(e.text, text) })
}

// synced returns how many records the client has synced.
func (l *log) synced() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.writes)
}

// outage returns the longest time between two synced records, of those that end after a time.
func (l *log) outage(begin time.Duration) (longest time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := 1; i < len(l.writes); i++ {
		if l.writes[i] > begin {
			longest = max(longest, l.writes[i]-l.writes[i-1])
		}
	}
	return longest
}

// user returns the host whose kernel has reported begins, and neither ends nor its own end since then.
// It returns an error if that was ever true of two hosts.
func user(entries []entry, begins, ends string) (host string, err error) {
	for _, e := range entries {
		says := func(text string) bool { return e.from == fromKernel && strings.Contains(e.text, text) }
		wentDown := e.from == fromEmulator && (e.text == reset || e.text == powerOff)
		switch {
		case says(begins) && host != "" && host != e.host:
			return "", fmt.Errorf("two hosts use the disk: %s has not ended before\n%v", host, e)
		case says(begins):
			host = e.host
		case e.host == host && (says(ends) || wentDown):
			host = ""
		}
	}
	return host, nil
}

func TestUser(t *testing.T) {
	mount := func(host string) entry { return entry{host: host, from: fromKernel, text: "[ 1.5] " + mounted} }
	for _, c := range []struct {
		between entry
		twice   bool
	}{
		{entry{host: "a", from: fromKernel, text: unmounted}, false},
		{entry{host: "a", from: fromEmulator, text: reset}, false},
		{entry{host: "a", from: fromEmulator, text: powerOff}, false},
		{entry{host: "b", from: fromEmulator, text: reset}, true},
		{entry{host: "a", from: fromJournal, text: unmounted}, true},
	} {
		host, err := user([]entry{mount("a"), c.between, mount("b")}, mounted, unmounted)
		if (err != nil) != c.twice || err == nil && host != "b" {
			t.Errorf("after %v: got %q, %v", c.between, host, err)
		}
	}
}
