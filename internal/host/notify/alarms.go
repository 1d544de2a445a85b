package notify

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/alarm"
	"murakumo/internal/core/availability"
)

// This file sends the messages of alarms.

// mark returns what other hosts know the destination by. It does not reveal the secret in a URL.
func (d destination) mark() string {
	sum := sha256.Sum256([]byte(d.key))
	return hex.EncodeToString(sum[:6])
}

// Destinations returns a mark of each destination. It is the same on all hosts that have that destination.
func (n *Notifier) Destinations() (marks []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.workers {
		marks = append(marks, w.destination.mark())
	}
	return marks
}

// Tell queues the latest messages of alarms for one destination. A webhook gets a post for each.
// Messages with one status share a mail. Tell never blocks.
func (n *Notifier) Tell(mark string, alarms []alarm.Alarm) {
	byStatus := map[availability.State][]alarm.Alarm{}
	for _, a := range alarms {
		n.enqueue(n.newAlarmNotice(a), func(d destination) bool { return !d.isMail && d.mark() == mark })
		byStatus[a.Latest().Status] = append(byStatus[a.Latest().Status], a)
	}
	for _, status := range []availability.State{availability.Unknown, availability.Up, availability.Down} {
		if same := byStatus[status]; same != nil {
			n.enqueue(n.newAlarmNotice(same...), func(d destination) bool { return d.isMail && d.mark() == mark })
		}
	}
}

// Withdraw removes the messages from the queues that another host has delivered meanwhile.
func (n *Notifier) Withdraw(hasReached func(a alarm.Alarm, mark string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range n.workers {
		mark := w.destination.mark()
		w.queue.remove(func(msg notice) bool {
			return msg.alarms != nil && !slices.ContainsFunc(msg.alarms, func(a alarm.Alarm) bool { return !hasReached(a, mark) })
		})
	}
}

// newAlarmNotice returns the notice of alarms with one status. Its ID is the same on each host, so
// that a receiver can recognise a second copy.
func (n *Notifier) newAlarmNotice(alarms ...alarm.Alarm) notice {
	first := alarms[0].Latest()
	msg := notice{alarms: alarms, host: n.host, time: first.Time, text: printable(first.Text)}
	msg.id, msg.held = messageID(alarms[0], first), time.Since(first.Time)
	if len(alarms) > 1 {
		msg.id = fmt.Sprintf("%d-%s", len(alarms), msg.id)
	}
	msg.Name, msg.Status = alarms[0].Name, first.Status.String()
	return msg
}

func messageID(a alarm.Alarm, m alarm.Message) string {
	return fmt.Sprintf("%s-%v@murakumo", printable(a.ID), m.Status)
}

func (n *notice) alarmSubject() string {
	subject := "[Outage] " + printable(n.alarms[0].Latest().Title)
	if more := len(n.alarms) - 1; more > 0 {
		subject += fmt.Sprintf(" (and %d more)", more)
	}
	return subject
}

func (n *notice) alarmBody() string {
	var b strings.Builder
	for _, a := range n.alarms {
		fmt.Fprintf(&b, "%s\nOutage: %s\n\n", printable(a.Latest().Text), printable(a.ID))
	}
	fmt.Fprintf(&b, "Reported by %s at %s.\n", n.host, n.time.Local().Format(time.RFC3339))
	return b.String()
}
