// Command failover measures how long clients get no answer from a virtual IP after a
// fault, with Murakumo and keepalived in turns. Two hosts and a client are network
// namespaces on a bridge (root).
//
//	make bench-failover
//	go run ./test/failover -trials 10 -fault 'host|stop' murakumo keepalived
package main

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"murakumo/test/lab"
)

func main() {
	if len(os.Args) > 1 {
		switch os.Args[1] { // inside a namespace
		case "serve":
			serve()
		case "check":
			check()
		case "poll":
			poll(os.Args[2])
		case "wait":
			wait()
			return
		}
	}
	trials := flag.Int("trials", 3, "how often to repeat each fault")
	only := flag.String("fault", "", "run only the faults that match this regular expression")
	flag.StringVar(&murakumo, "murakumo", "bin/murakumo", "the program")
	keep := flag.Bool("logs", false, "print the logs of the programs")
	flag.Parse()
	names := flag.Args()
	if len(names) == 0 {
		names = []string{"keepalived", "murakumo", "murakumo-fast"}
	}
	filter := regexp.MustCompile(*only)

	table := "| fault | " + strings.Join(names, " | ") + " |\n|" + strings.Repeat(" --- |", len(names)+1) + "\n"
	for _, f := range faults {
		if !filter.MatchString(f.title) {
			continue
		}
		table += "| " + f.title
		for _, name := range names {
			table += " | " + f.repeat(name, *trials, *keep)
		}
		table += " |\n"
	}
	fmt.Print(table)
}

// repeat runs trials and returns the medians.
func (f fault) repeat(contender string, trials int, logs bool) string {
	if f.hangs && contender == "keepalived" {
		return "–" // it does not wait for its scripts
	}
	var times []time.Duration
	var moves []int
	for range trials {
		without, n, log := f.trial(contenders[contender])
		if logs {
			fmt.Fprint(os.Stderr, log)
		}
		fmt.Fprintf(os.Stderr, "%s, %s: %.3f s, moves: %d\n", f.title, contender, without.Seconds(), n)
		times, moves = append(times, without), append(moves, n)
	}
	slices.Sort(times)
	slices.Sort(moves)
	text := fmt.Sprintf("%.2f s", times[trials/2].Seconds())
	if times[trials/2] == never {
		text = "never"
	}
	if f.moves {
		text += fmt.Sprintf(", moves: %d", moves[trials/2])
	}
	return text
}

// trial causes the fault in a new lab.
func (f fault) trial(c contender) (without time.Duration, moves int, log string) {
	log = lab.Use(func(l *lab.Lab) {
		s := &site{Lab: l, fault: f, contender: c}
		s.build()
		without, moves = s.trial()
	})
	return without, moves, log
}

// fault is something that happens to the active host.
type fault struct {
	title string
	// run causes it and returns the time from which to measure.
	run   func(l *site, active *host) time.Time
	watch time.Duration // how long to measure
	both  bool          // measure how long both hosts hold the address
	moves bool          // show how often it moved
	hangs bool          // the hook of the other host hangs
	// networks adds a second network with a virtual IP of its own.
	networks bool
	program  bool   // a program checks the service
	polls    string // the virtual IP that the client polls, "" for the first one
	// open measures how long an open connection lasts, from the fault, or from when the address has moved.
	open opening
}

// opening is from when to measure how long an open connection lasts.
type opening int

const (
	notOpen opening = iota
	sinceFault
	sinceMove
)

var faults = []fault{
	{title: "the host dies", watch: 6 * time.Second, run: func(l *site, active *host) time.Time {
		start := time.Now()
		active.Unplug()
		active.Kill()
		return start
	}},
	{title: "the service dies", watch: 5 * time.Second, run: func(_ *site, active *host) time.Time {
		active.service.Kill()
		return time.Now()
	}},
	{title: "the service dies, a program checks it", watch: 5 * time.Second, program: true, run: func(_ *site, active *host) time.Time {
		active.service.Kill()
		return time.Now()
	}},
	{title: "planned stop", watch: 3 * time.Second, run: stop},
	{title: "planned stop: an open connection ends", watch: 3 * time.Second, open: sinceFault, run: stop},
	{title: "the service hangs: an open connection ends after the address has moved", watch: 5 * time.Second, program: true, open: sinceMove, run: func(_ *site, active *host) time.Time {
		active.service.Signal(syscall.SIGSTOP)
		return time.Now()
	}},
	{title: "the first of two networks is cut", watch: 7 * time.Second, networks: true, run: func(l *site, active *host) time.Time {
		start := time.Now()
		active.Unplug()
		return start
	}},
	{title: "the second of two networks is cut", watch: 7 * time.Second, networks: true, polls: secondVIP, run: func(l *site, active *host) time.Time {
		start := time.Now()
		l.Switch.IP("link", "set", active.Name+"-2", "down")
		return start
	}},
	{title: "a partition ends: no answer", watch: 10 * time.Second, run: partition},
	{title: "a partition ends: both hosts hold the address", watch: 4 * time.Second, both: true, run: partition},
	{title: "the service fails and recovers every 3 s, for 60 s", watch: 5 * time.Second, moves: true, run: func(_ *site, active *host) time.Time {
		start := time.Now()
		for range 10 {
			active.service.Kill()
			time.Sleep(3 * time.Second)
			active.serve()
			time.Sleep(3 * time.Second)
		}
		return start
	}},
	{title: "the service fails for 2 s, and the hook of the other host hangs", watch: 12 * time.Second, hangs: true, run: func(_ *site, active *host) time.Time {
		start := time.Now()
		active.service.Kill()
		time.Sleep(2 * time.Second)
		active.serve()
		return start
	}},
	{title: "the address is deleted by hand", watch: 3 * time.Second, run: func(l *site, active *host) time.Time {
		start := time.Now()
		active.IP("address", "del", active.prefix(), "dev", "eth0") // flush would remove it twice
		return start
	}},
	{title: "all hosts lose power and start again", watch: 8 * time.Second, run: func(l *site, _ *host) time.Time {
		for _, h := range l.hosts {
			h.Kill()
			h.IP("address", "flush", "dev", "eth0", "to", vip)
		}
		start := time.Now()
		for _, h := range l.hosts {
			h.serve()
			h.start()
		}
		return start
	}},
}

func stop(_ *site, active *host) time.Time {
	active.agent.Signal(syscall.SIGTERM)
	return time.Now()
}

// partition separates the hosts for 6 s. The client reaches both.
func partition(l *site, _ *host) time.Time {
	l.isolate("on")
	time.Sleep(6 * time.Second)
	start := time.Now()
	l.isolate("off")
	return start
}
