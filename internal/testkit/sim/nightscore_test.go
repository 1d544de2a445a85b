package sim_test

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"murakumo/internal/testkit/rate"
)

// This file sums up the grades of random nights, and has the limits of their rates.

var shownGrades = flag.String("show", "", "the cases that TestRandomNight prints: any of hedged,green,false-down,blame,unnamed,wordy,status,story")

func isShown(what string) bool { return slices.Contains(strings.Split(*shownGrades, ","), what) }

// manyNights have about 1,900 outages. So many have to meet each limit; fewer may miss one by chance.
const manyNights = 1200

// tally has the sums of some histories.
type tally struct {
	lacksLogs                     bool
	grades                        map[grade]int
	causes                        int
	failedRequests, greenRequests int
}

func (t *tally) add(g *grading) {
	if t.grades == nil {
		t.grades = map[grade]int{}
	}
	for _, c := range g.cases {
		t.grades[c.grade]++
	}
	t.causes += g.causes
	t.failedRequests += g.failedRequests
	t.greenRequests += g.greenRequests
}

// figure is a rate that has an upper limit.
type figure struct {
	name string
	rate.Count
	limit float64
	// isSum reports that one outage adds much to it, so that few nights say nothing.
	isSum bool
}

func (t *tally) outages() int { return t.grades[right] + t.grades[hedged] + t.grades[green] }

func (t *tally) figures() []figure {
	outages := t.outages()
	ofOutages := func(n int) rate.Count { return rate.Count{Wrong: n, Trials: outages} }
	triggers := rate.Count{Wrong: t.grades[triggerMissed], Trials: t.grades[triggerMissed] + t.grades[triggerNamed]}
	missedTriggers := 0.12
	if t.lacksLogs {
		missedTriggers = 0.25
	}
	return []figure{
		{name: "not right", Count: ofOutages(outages - t.grades[right]), limit: 0.30},
		{name: "green", Count: ofOutages(t.grades[green]), limit: 0.025},
		{name: "failed requests told as up", Count: rate.Count{Wrong: t.greenRequests, Trials: t.failedRequests}, limit: 0.035, isSum: true},
		{name: "false down", Count: ofOutages(t.grades[falseDown]), limit: 0.04},
		{name: "blames a sound host", Count: ofOutages(t.grades[blamesSoundHost]), limit: 0.005},
		{name: "causes per outage", Count: ofOutages(t.causes), limit: 2.5, isSum: true},
		{name: "trigger not named", Count: triggers, limit: missedTriggers},
	}
}

func (f figure) format(share float64) string {
	if f.limit > 1 {
		return fmt.Sprintf("%.2f", share)
	}
	return fmt.Sprintf("%.1f %%", 100*share)
}

// score has the grades of random nights.
type score struct {
	mu sync.Mutex // guards all below
	// statuses counts the nights, and those with a wrong report of the present.
	statuses             rate.Count
	allLogs, logsMissing tally
}

func newScore() *score { return &score{logsMissing: tally{lacksLogs: true}} }

// add takes the last history of a night, which is made when all hosts are back, and the earlier ones that lack a log.
func (s *score) add(n *night) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.statuses.Note(len(n.wrongs) > 0)
	if len(n.wrongs) > 0 && isShown("status") {
		fmt.Printf("status; %s\n  %s\n", n.title, n.wrongs[0])
	}
	for i, g := range n.gradings {
		switch {
		case i == len(n.gradings)-1:
			s.allLogs.add(g)
		case g.lacksLogs:
			s.logsMissing.add(g)
		default:
			continue
		}
		for _, c := range g.cases {
			if isShown(string(c.grade)) {
				fmt.Print(g.describe(c))
			}
		}
	}
}

// misses reports whether a rate is above its limit, and the nights are enough to be sure of that.
func (s *score) misses(f figure) bool {
	isSure := s.statuses.Trials >= manyNights || !f.isSum && f.SurelyExceeds(f.limit)
	return f.Share() > f.limit && isSure
}

// judge prints the rates, and fails the test for each one that is too high.
func (s *score) judge(t *testing.T) {
	with, without := s.allLogs.figures(), s.logsMissing.figures()
	cell := func(f figure) string {
		mark := ""
		switch {
		case s.misses(f):
			mark = "MISSED"
		case f.Share() > f.limit:
			mark = "unsure"
		}
		return fmt.Sprintf("%7s %7s %-6s %16v", f.format(f.Share()), f.format(f.limit), mark, f.Count)
	}
	fmt.Printf("%-26s %15s %23s %15s\n", fmt.Sprint(s.statuses.Trials, " nights"), "all logs, limit", "", "missing, limit")
	for i := range with {
		fmt.Printf("%-26s %s %s\n", with[i].name, cell(with[i]), cell(without[i]))
	}
	fmt.Printf("nights with a wrong status: %v\n", s.statuses)
	for _, f := range slices.Concat(with, without) {
		if s.misses(f) {
			t.Errorf("%s: %s, and the limit is %s; -show prints the cases", f.name, f.format(f.Share()), f.format(f.limit))
		}
	}
	s.statuses.Judge(t, rate.Nights)
}
