package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
	"murakumo/internal/lib/shell"
	"murakumo/internal/lib/terminal"
)

// shownEvents is how many events Text prints.
const shownEvents = 25

// UnitLog is the end of the log of one of [Answer.FailedUnits].
type UnitLog struct {
	Unit  string
	Lines []string
}

// Text returns the explanation for people: the present, what to do, and then the past. now is the time at which it was made.
func (a Answer) Text(now time.Time, logs ...UnitLog) string {
	var b strings.Builder
	once := newErrorOnce(a.Findings, a.Events)
	for _, s := range a.opening(now) {
		b.WriteString(once.shorten(a.pointingBelow(s)) + "\n")
	}
	if problems := a.otherProblems(); len(problems) > 0 {
		b.WriteString("\nTo do:\n")
		for _, p := range problems {
			once.note(p)
			b.WriteString("  " + a.pointingBelow(p) + "\n")
		}
	}
	for _, log := range logs {
		fmt.Fprintf(&b, "\nThe last lines of %s on this host:\n  %s\n", terminal.Printable(log.Unit), strings.Join(log.Lines, "\n  "))
	}
	if len(a.Nodes) > 0 {
		b.WriteString("\nHosts:\n")
		writeHosts(&b, once.hosts(a.Nodes))
	}
	if len(a.Events) > 0 {
		b.WriteString("\nWhat happened:\n")
		events := a.Events[max(0, len(a.Events)-shownEvents):]
		if left := len(a.Events) - len(events); left > 0 {
			fmt.Fprintf(&b, "  (%d earlier events: --json shows them)\n", left)
		}
		writeEvents(&b, once.events(events), false, func(t time.Time) string { return stamp(now, t, true) })
	}
	if len(a.Incidents) > 0 {
		fmt.Fprintf(&b, "\nLately (mrkmctl why %s --since 1d has more):\n", shell.Word(cmp.Or(a.Name, "all")))
		writeIncidents(&b, a.Incidents, func(t time.Time) string { return stamp(now, t, false) })
	}
	return b.String()
}

// pointingBelow returns a line without the advice to run the command that prints it.
// The rows that hosts of 0.12 send have that advice only as the end of the remedy.
func (a Answer) pointingBelow(line string) string {
	advice := strings.ReplaceAll(problem.SeeWhy, "{alias}", string(shell.Word(a.Alias)))
	if rest, has := strings.CutSuffix(line, advice); has {
		return rest + "See below what each host does."
	}
	return line
}

// opening returns the first lines: the news with its causes and what to do, and then the summary.
func (a Answer) opening(now time.Time) []string {
	if a.News == nil {
		return a.Summary
	}
	news := append([]string{a.News.Headline(now)}, a.News.Explanation()...)
	if a.Kind == OfCluster { // its summary is the verdict
		return news
	}
	return slices.Concat(news, []string{""}, a.Summary)
}

// otherProblems returns the problems that the news does not have.
func (a Answer) otherProblems() []string {
	if a.News == nil {
		return a.Problems
	}
	return toDo(slices.DeleteFunc(slices.Clone(a.Findings), a.News.Tells))
}

// writeHosts writes a line for each host, in columns. Priorities only matter if they differ.
func writeHosts(b *strings.Builder, hosts []About) {
	name, priority, differ := 0, 0, false
	for _, h := range hosts {
		name, priority = max(name, len(h.label())), max(priority, len(h.Priority))
		differ = differ || h.Priority != hosts[0].Priority
	}
	for _, h := range hosts {
		fmt.Fprintf(b, "  %-*s  ", name, h.label())
		if differ {
			fmt.Fprintf(b, "%-*s  ", priority, h.Priority)
		}
		b.WriteString(h.Text + "\n")
	}
}

// writeIncidents writes a line for each incident.
func writeIncidents(b *strings.Builder, all []Incident, clock func(time.Time) string) {
	for _, in := range all {
		fmt.Fprintf(b, "  %s  %s", clock(in.Begin), in.Title)
		if len(in.Causes) > 0 && !strings.Contains(in.Title, in.Causes[0]) {
			b.WriteString(": " + causesInLine(in))
		}
		b.WriteString("\n")
	}
}

// writeEvents writes a line for each event, in columns.
func writeEvents(b *strings.Builder, events []Event, withAlias bool, clock func(time.Time) string) {
	at, name, alias := 0, 0, 0
	for _, e := range events {
		at, name, alias = max(at, len(clock(e.Time))), max(name, len(e.Name)), max(alias, len(e.Entry.Alias)+2)
	}
	for _, e := range events {
		fmt.Fprintf(b, "  %-*s  %-*s  ", at, clock(e.Time), name, e.Name)
		if withAlias {
			fmt.Fprintf(b, "%-*s", alias, e.Entry.Alias)
		}
		if b.WriteString(e.Text); e.Again > 0 {
			fmt.Fprintf(b, " (%d times)", e.Again+1)
		}
		b.WriteString("\n")
	}
}

// causesInLine returns the first cause of an incident. That alone may not explain the length of an outage,
// so the one that took most of the time follows, and the number of the others.
func causesInLine(in Incident) string {
	text, others := in.Causes[0], len(in.Causes)-1
	if in.Lasting > 0 && in.Lasting < len(in.Causes) {
		text = withoutStop(text) + "; "
		text, others = text+"for most of the time, "+strings.TrimPrefix(in.Causes[in.Lasting], text), others-1
	}
	if isHarm := in.Out > 0 || in.Degraded > 0; !isHarm || others == 0 {
		return text
	}
	return text + " (and " + count(others, "more cause") + ")"
}
