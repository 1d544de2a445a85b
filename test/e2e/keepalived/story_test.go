package keepalived

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"murakumo/internal/testkit/needs"
)

// pause lets time pass. No result depends on how much longer it takes.
func pause(d time.Duration) { <-time.After(d) }

// headStart is how much earlier a host starts than the next one. keepalived elects the first host that misses a master.
const headStart = time.Second

// events has what each line of a story does. The groups of its pattern are the arguments.
var events = map[string]func(l *lab, w []string){
	`all start(?: without (\w+)| at once| in turn)?`: func(l *lab, w []string) {
		for _, h := range l.hosts {
			h.boot(w[1])
		}
		for i, h := range l.hosts {
			if i > 0 && strings.HasSuffix(w[0], "in turn") {
				l.awaitLead()
			} else if i > 0 && !strings.HasSuffix(w[0], atOnce) {
				pause(headStart)
			}
			h.sh(l.daemon.start)
		}
	},
	`(\w) dies`: func(l *lab, w []string) { l.host(w[1]).powerOff() },
	`(\w) boots(?: without (\w+))?`: func(l *lab, w []string) {
		l.host(w[1]).boot(w[2])
		l.host(w[1]).sh(l.daemon.start)
	},
	`(\w+) dies on (\w)`:        func(l *lab, w []string) { l.host(w[2]).sh("/etc/keepalived/control stop " + w[1]) },
	`(\w+) returns on (\w)`:     func(l *lab, w []string) { l.host(w[2]).sh("/etc/keepalived/control start " + w[1]) },
	`(\w+) restarts on (\w)`:    func(l *lab, w []string) { l.host(w[2]).sh("/etc/keepalived/control restart " + w[1]) },
	`the daemon stops on (\w)`:  func(l *lab, w []string) { l.host(w[1]).sh(l.daemon.stop) },
	`the daemon starts on (\w)`: func(l *lab, w []string) { l.host(w[1]).sh(l.daemon.start) },
	`the link (?:goes|comes) (down|up) on (\w)`: func(l *lab, w []string) {
		l.run("ip", "-n", l.name, "link", "set", "port-"+w[2], w[1])
	},
	`on (\w): (.*)`: func(l *lab, w []string) { l.host(w[1]).sh(w[2]) },
	`on all: (.*)`: func(l *lab, w []string) {
		for _, h := range l.hosts {
			h.sh(w[1])
		}
	},
	`a client connects to (\S+)`: func(l *lab, w []string) { l.connect(w[1]) },
	`the client writes`:          func(l *lab, _ []string) { l.write() },
}

const atOnce = "at once"

// awaitLead returns when the first host, which has notify scripts, wins against an equal one at any load. With keepalived it needs
// the address for that. Murakumo prefers the lower address as soon as the check has a result there, and a script runs then.
func (l *lab) awaitLead() {
	first := l.hosts[0]
	l.must(needs.Poll(func() error {
		holders, _ := l.addresses()
		holds := slices.Contains(slices.Concat(slices.Collect(maps.Values(holders))...), first.name)
		if holds || l.daemon == murakumo && len(first.read("log/calls")) > first.called {
			return nil
		}
		return fmt.Errorf("%s has not taken the lead", first.name)
	}))
}

func (l *lab) host(name string) *host { return l.hosts[name[0]-'a'] }

// cause causes an event. It returns a function that describes what has happened since.
func (l *lab) cause(text string) (outcome func() []string) {
	if strings.HasPrefix(text, "all start") {
		l.powerOff()
	}
	_, taken := l.addresses()
	for _, h := range l.hosts {
		h.called = len(h.read("log/calls"))
	}
	l.client.got = nil
	known := false
	for pattern, do := range events {
		if words := regexp.MustCompile("^" + pattern + "$").FindStringSubmatch(text); words != nil {
			do(l, words)
			known = true
		}
	}
	if !known {
		l.t.Fatalf("unknown event %q", text)
	}
	isRace := strings.HasSuffix(text, atOnce)
	return func() (lines []string) {
		holders, takers := l.addresses()
		for vip := range takers {
			line := fmt.Sprintf("%s is on %s", vip, cmp.Or(strings.Join(slices.Sorted(slices.Values(holders[vip])), " and "), "no host"))
			if moves := takers[vip][len(taken[vip]):]; len(moves) > 0 && !isRace {
				line += ", taken by " + strings.Join(moves, ", then ")
			}
			lines = append(lines, line)
		}
		for _, h := range l.hosts {
			if !isRace {
				lines = append(lines, describeCalls(h.name, h.read("log/calls")[h.called:], startsDaemon.MatchString(text))...)
			}
		}
		lines = append(lines, l.client.got...)
		slices.Sort(lines)
		return lines
	}
}

var (
	startsDaemon = regexp.MustCompile(`^all start|^\w boots|^the daemon starts`)
	// generalCall matches the call of a script of notify: the script with its instance or group, the state, and the priority.
	generalCall = regexp.MustCompile(`^(.* (?:INSTANCE|GROUP) \S+) (\S+) (\S+)$`)
)

// describeCalls returns the scripts that a host has run. keepalived starts those of one change together, so each instance and group
// has a line of its own. The first call of a start has no priority: it is a race which weights count by then.
func describeCalls(host, log string, starts bool) (lines []string) {
	calls := map[string][]string{}
	for line := range strings.Lines(log) {
		script, call := "", strings.TrimSpace(line)
		if m := generalCall.FindStringSubmatch(call); m != nil {
			if script, call = " "+m[1], m[2]+" "+m[3]; starts && calls[script] == nil && m[2] != "MASTER" {
				call = m[2]
			}
		}
		calls[script] = append(calls[script], call)
	}
	for _, script := range slices.Sorted(maps.Keys(calls)) {
		lines = append(lines, fmt.Sprintf("%s ran%s: %s", host, script, strings.Join(calls[script], ", ")))
	}
	return lines
}

// settle returns the outcome of an event when it has not changed for a while. It waits much longer for one that is not the wanted one.
func settle(outcome func() []string, wanted func([]string) bool, calm time.Duration) []string {
	patience := needs.Size(time.Minute, time.Minute, 30*time.Second)
	last, since, began := outcome(), time.Now(), time.Now()
	for {
		pause(250 * time.Millisecond)
		if now := outcome(); !slices.Equal(now, last) {
			last, since = now, time.Now()
		}
		if wanted(last) && time.Since(since) >= calm || time.Since(since) >= patience || time.Since(began) >= 3*patience {
			return last
		}
	}
}

// calmAfter returns how long nothing more may happen after an outcome. A host that wrongly takes an address back needs 4 s.
// What comes too late for that belongs to the next event, and fails there, unless this one is the last.
func calmAfter(outcome []string, last bool) time.Duration {
	switch {
	case *update:
		return 12 * time.Second
	case needs.Soak():
		return 7 * time.Second
	case !last && strings.Contains(strings.Join(outcome, ""), "taken by"):
		return time.Second
	}
	return 5 * time.Second
}

// play causes an event, and returns its outcome. Unless that is being recorded, it has to be the one of the story.
func (l *lab) play(e event) []string { return l.playEvent(e, false) }

// playAll plays a story, and returns the outcomes.
func (l *lab) playAll(events []event) (outcomes [][]string) {
	for i, e := range events {
		outcomes = append(outcomes, l.playEvent(e, i == len(events)-1))
		l.sights = append(l.sights, l.look())
	}
	return outcomes
}

func (l *lab) playEvent(e event, last bool) []string {
	want := slices.DeleteFunc(slices.Clone(e.outcomes[l.daemon.name]), isSeen.MatchString)
	isWanted := func(got []string) bool { return *update || slices.Equal(withoutIdle(got), withoutIdle(want)) }
	got := settle(l.cause(e.text), isWanted, calmAfter(want, last))
	if !isWanted(got) {
		l.t.Fatalf("%s: with %s:\n\t%s\nthe story has:\n\t%s", e.text, l.daemon.name, strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
	return got
}

// withoutIdle leaves out the addresses that no host has, and none has taken. A lab knows them only after their first use.
func withoutIdle(outcome []string) []string {
	return slices.DeleteFunc(slices.Clone(outcome), func(line string) bool { return strings.HasSuffix(line, "is on no host") })
}
