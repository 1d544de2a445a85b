package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/alarm"
	"murakumo/internal/core/availability"
	"murakumo/internal/lib/shell"
	"murakumo/internal/report/doctor"
)

// This file words the messages of an alarm. The beginning has the cause of the verdict, and the end the
// length and the cause of the history.

// maxAlarmCause is how many bytes of a cause a message has.
const maxAlarmCause = 400

// Beginning returns the message that the topic of an alarm is down.
func Beginning(a alarm.Alarm, present doctor.Assessment, nodes []Node, now time.Time) alarm.Message {
	m := alarm.Message{Status: availability.Down, Time: now}
	m.Title = newTimeline(nodes, now).describe(subjectsOf(a)) + " is down"
	m.Text = fmt.Sprintf("%s: %s.", m.Title, presentCause(a, present))
	if a.Flaps() {
		m.Text += fmt.Sprintf(" It keeps failing, so the next notice comes when it has been up for %.0f minutes.", alarm.SteadyAfter.Minutes())
	}
	if a.Kind == availability.Resolver {
		m.Text += " For what to do: mrkmctl status"
	} else {
		m.Text += " For what to do: mrkmctl why " + string(shell.Word(a.Name))
	}
	return m
}

// Ending returns the message that the topic of an alarm is up again, or that the look lacks it.
func Ending(a alarm.Alarm, look alarm.Look, present doctor.Assessment, past Inquiry) alarm.Message {
	t := newTeller(past)
	name, m := t.describe(subjectsOf(a)), alarm.Message{Time: look.Time}
	if !look.Covers(a) {
		m.Title = "the state of " + name + " is no longer known"
		m.Text = m.Title + ": it was removed, or its host does not respond."
		return m
	}
	m.Status, m.Title = availability.Up, name+" is up again"
	incidents := t.incidentsOf(a)
	for _, in := range incidents {
		m.Seconds += in.Out
	}
	length := bounded(seconds(m.Seconds), slices.ContainsFunc(incidents, func(in Incident) bool { return in.Unsure }))
	switch len(incidents) {
	case 0:
		m.Text = m.Title + ". The history has no record of that outage."
	case 1:
		m.Title += " after " + length
		m.Text = fmt.Sprintf("%s. Cause: %s.", m.Title, clipped(incidents[0].Causes[0]))
	default:
		m.Title += fmt.Sprintf(" after %d outages, %s in total", len(incidents), length)
		m.Text = fmt.Sprintf("%s. First cause: %s.", m.Title, clipped(incidents[0].Causes[0]))
	}
	if look.Sights[a.Topic].State == availability.Degraded {
		m.Text += fmt.Sprintf(" It is still degraded: %s.", presentCause(a, present))
	}
	return m
}

func subjectsOf(a alarm.Alarm) (all []availability.Subject) {
	if a.Kind == availability.Service {
		return []availability.Subject{availability.OfService(a.Name)}
	}
	for _, host := range a.Hosts {
		all = append(all, availability.Subject{Kind: a.Kind, Name: a.Name, Host: host})
	}
	return all
}

// presentCause returns the first cause of the verdict about the topic of an alarm.
func presentCause(a alarm.Alarm, present doctor.Assessment) string {
	news := present.News(func(s availability.Subject) bool { return alarm.TopicOf(s) == a.Topic })
	if news == nil || len(news.Causes) == 0 {
		return "no host serves it"
	}
	return clipped(news.Causes[0].Cause)
}

func clipped(cause string) string {
	if len(cause) > maxAlarmCause {
		return strings.ToValidUTF8(cause[:maxAlarmCause], "") + " [...]"
	}
	return withoutStop(cause)
}

// incidentsOf returns the times in which the topic of an alarm was down. Of several hosts, it takes the one that was down longest.
func (t *teller) incidentsOf(a alarm.Alarm) (worst []Incident) {
	subjects, longest := subjectsOf(a), 0.0
	for _, course := range t.past.Subjects {
		if !slices.Contains(subjects, course.Subject) {
			continue
		}
		var all []Incident
		sum := 0.0
		for i, o := range course.Outages {
			if o.Time(availability.Down) > 0 && o.To.After(a.Noticed) {
				in := t.outageIncident([]outage{{&course.Outages[i], always}})
				all, sum = append(all, in), sum+in.Out
			}
		}
		if sum > longest {
			worst, longest = all, sum
		}
	}
	return worst
}
