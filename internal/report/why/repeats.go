package why

import (
	"slices"
	"strings"

	"murakumo/internal/core/problem"
	"murakumo/internal/core/sighting"
	"murakumo/internal/lib/terminal"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/journal"
)

// sameError stands for the error that a text has had last.
const sameError = "the same error"

// errorOnce shortens the lines of a text, so that an error is printed again only after another one.
type errorOnce struct {
	known []string // the longest first, because an error can contain another one
	last  string
}

// newErrorOnce returns one that knows the errors of checks, hooks and clouds.
func newErrorOnce(findings []doctor.Finding, events []Event, reasons ...Reason) *errorOnce {
	var all []string
	for _, r := range reasons {
		if r.Code == sighting.CheckFailed { // that check can have failed before the events
			all = append(all, terminal.Printable(r.Detail))
		}
	}
	for _, f := range findings {
		if f.Code == problem.CheckFails.Code {
			all = append(all, terminal.Printable(f.Arguments["detail"]))
		}
	}
	for _, e := range events {
		if slices.Contains([]journal.Event{journal.Unhealthy, journal.HookEnded, journal.Declined}, e.Entry.Event) {
			all = append(all, terminal.Printable(e.Entry.Error))
		}
	}
	all = selected(all, func(text string) bool { return text != "" })
	slices.SortStableFunc(all, func(a, b string) int { return len(b) - len(a) })
	return &errorOnce{known: all}
}

// shorten returns the next line without the error of the lines before.
func (o *errorOnce) shorten(line string) string {
	before := o.last
	if found := o.note(line); found == before && len(found) > 2*len(sameError) {
		return strings.Replace(line, found, sameError, 1)
	}
	return line
}

func (o *errorOnce) knows(line string) bool {
	return slices.ContainsFunc(o.known, func(text string) bool { return strings.Contains(line, text) })
}

// note takes a line that is printed as it is. It returns its error, or "".
func (o *errorOnce) note(line string) string {
	i := slices.IndexFunc(o.known, func(text string) bool { return strings.Contains(line, text) })
	if i < 0 {
		return ""
	}
	o.last = o.known[i]
	if strings.Contains(line, o.last+" (") { // the reader takes that remark for a part of the error
		o.last = ""
	}
	return o.last
}

// lines returns the next lines, shortened.
func (o *errorOnce) lines(all []string) (short []string) {
	for _, line := range all {
		short = append(short, o.shorten(line))
	}
	return short
}

// events returns the next events with shortened texts.
func (o *errorOnce) events(all []Event) (short []Event) {
	for _, e := range all {
		if isProblem := e.Entry.Event == journal.Trouble || e.Entry.Event == journal.Over; isProblem && !o.knows(e.Text) {
			o.last = "" // a problem can have an error of its own
		}
		e.Text = o.shorten(e.Text)
		short = append(short, e)
	}
	return short
}

// hosts returns the next hosts with shortened texts.
func (o *errorOnce) hosts(all []About) (short []About) {
	for _, host := range all {
		host.Text = o.shorten(host.Text)
		short = append(short, host)
	}
	return short
}
