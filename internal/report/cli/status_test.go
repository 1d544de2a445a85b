package cli

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// large returns a cluster of 100 hosts and 1,000 services, of which the first is down.
func large() control.Status {
	s := control.Status{Verdict: doctor.Verdict{Level: doctor.LevelCritical, Text: "s0 is DOWN: " + strings.Repeat("\x1b[2J", 20), Next: "mrkmctl why s0"}}
	var hosts []control.Part
	for i := range 100 {
		name := fmt.Sprint("h", i)
		hosts = append(hosts, control.Part{Name: name, State: "standby", Healthy: true})
		s.Hosts = append(s.Hosts, control.HostStatus{Name: name, Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Level: doctor.LevelOK, State: "alive"})
	}
	for i := range 1000 {
		s.Services = append(s.Services, control.ServiceStatus{Name: fmt.Sprint("s", i), Level: doctor.LevelOK, State: "ok", Next: "h7", Hosts: hosts})
	}
	s.Services[0].Level, s.Services[0].State = doctor.LevelCritical, "down"
	return s
}

func TestLargeStatus(t *testing.T) {
	show := func(screen terminal.Screen, live bool) string { return view{screen, time.Now(), live}.status(large()) }
	pipe := show(terminal.Screen{}, false)
	if !strings.Contains(pipe, "\ns999     ok     -        -       -         h7 (standby), h0 (standby), h1 (standby) and 97 more\n") || strings.Contains(pipe, "\x1b") {
		t.Errorf("a pipe gets all, and no escape sequence:\n%.1000s", pipe)
	}
	plain := show(terminal.Screen{Columns: 80, Lines: 24}, false)
	if !strings.Contains(plain, "\ns0       down ") || !strings.Contains(plain, "\nand 961 more: 961 ok (") || strings.Count(plain, "\n") > 90 {
		t.Errorf("a terminal gets the worst, and a count of the rest:\n%s", plain)
	}
	coloured := show(terminal.Screen{Columns: 80, Lines: 24, Colour: true}, false)
	if !strings.Contains(coloured, "\x1b[1;31mdown") || regexp.MustCompile("\x1b\\[[0-9;]*m").ReplaceAllString(coloured, "") != plain {
		t.Errorf("colour adds nothing but colour:\n%s", coloured)
	}
	lines := 3 // the last line, the blank one before it, and that of the cursor
	for line := range strings.Lines(show(terminal.Screen{Columns: 60, Lines: 24}, true)) {
		lines += 1 + (len(line)-1)/60
	}
	if lines > 24 || lines < 20 {
		t.Errorf("a live status takes %d of 24 lines", lines)
	}
}

// TestFormerNamesakeIsNotActive: a host with a new address has the name of its former self.
func TestFormerNamesakeIsNotActive(t *testing.T) {
	hosts := []control.Part{{Name: "h1", State: "removed"}, {Name: "h1", State: "active", Healthy: true}}
	cells := services([]control.ServiceStatus{{Name: "web", Active: []string{"h1"}, Hosts: hosts}}).rows[0].cells
	if active, others := cells[3], cells[5]; active != "h1" || others != "h1 (removed)" {
		t.Errorf("active: %q, others: %q", active, others)
	}
}

// TestBackendsOfThisHost: beside the problem of another host, the count says whose it is.
func TestBackendsOfThisHost(t *testing.T) {
	on := func(state availability.State) []control.ListenerElsewhere {
		return []control.ListenerElsewhere{{Host: "srv1", Availability: state}}
	}
	for want, l := range map[string]control.ListenerStatus{
		"0 of 2 up":              {Level: doctor.LevelCritical},
		"1 of 2 up on this host": {Level: doctor.LevelInfo, Up: 1, Elsewhere: on(availability.Up)},
		"2 of 2 up, but the listener is down on this host":               {Level: doctor.LevelCritical, Up: 2, Availability: availability.Down},
		"2 of 2 up, but the listener is down on this host; down on srv1": {Level: doctor.LevelCritical, Up: 2, Availability: availability.Down, Elsewhere: on(availability.Down)},
		"2 of 2 up": {Level: doctor.LevelOK, Up: 2, Elsewhere: on(availability.Up)},
		"2 of 2 up on this host; degraded on srv1": {Level: doctor.LevelCritical, Up: 2, Elsewhere: on(availability.Degraded)},
		"down on srv1": {Level: doctor.LevelCritical, Up: 2, Elsewhere: on(availability.Down)},
	} {
		if l.Backends = 2; backends(l) != want {
			t.Errorf("got %q, want %q", backends(l), want)
		}
	}
}
