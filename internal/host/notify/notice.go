package notify

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"murakumo/internal/core/alarm"
	"murakumo/internal/core/failover"
)

// notice is what all destinations are sent about one transition, or about alarms.
type notice struct {
	failover.Transition
	// alarms are those whose latest messages it has. Then the transition has only a name and a status.
	alarms []alarm.Alarm
	// id is a unique Message-ID, without the brackets. All attempts and
	// destinations share it: if a server accepted a notice and its response was
	// lost, the recipient's program can recognise the second copy.
	id   string
	host string        // the name of this node
	time time.Time     // of the transition
	text string        // one sentence for a person
	held time.Duration // from time until it was queued
}

// expiry returns when delivery is no longer attempted.
func (n *notice) expiry() time.Time { return n.time.Add(n.held + maxAge) }

// newNotice returns the notice of a transition; why explains it, "" by its reason. It returns
// an error if the transition cannot be written into a header.
func newNotice(t failover.Transition, why, host string, now time.Time) (notice, error) {
	if err := t.Validate(); err != nil {
		return notice{}, err
	}
	var id [12]byte
	_, _ = rand.Read(id[:]) // never fails, see crypto/rand
	n := notice{Transition: t, id: hex.EncodeToString(id[:]) + "@" + host, host: host, time: now}
	was := ""
	if p := n.previous(); p != "" {
		was = fmt.Sprintf(" (was %s)", p)
	}
	if why == "" {
		why = explanation(t)
	}
	n.text = fmt.Sprintf("%s at %s is %s%s: %s.", t.Name, t.Addr, t.Status, was, printable(why))
	return n, nil
}

// newFailureNotice returns the notice that a node failed to become active or inactive.
func newFailureNotice(t failover.Transition, why, host string, now time.Time) (notice, error) {
	n, err := newNotice(t, why, host, now)
	if err != nil {
		return notice{}, err
	}
	what := host + " should release " + t.Name
	switch {
	case t.Status == "active" && t.Previous == "active":
		what = host + " is active for " + t.Name
	case t.Status == "active":
		what = host + " should take over " + t.Name
	}
	n.text = fmt.Sprintf("%s, but %s.", what, printable(why))
	n.Kind, n.Status = failover.KindHook, "failed"
	return n, nil
}

// printable returns a text on one line in ASCII.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
}

// previous returns the status before, or "" if it is not one that we know.
func (n *notice) previous() string {
	switch n.Previous {
	case "active", "inactive", "healthy", "unhealthy", "unknown", "undefined":
		return n.Previous
	}
	return ""
}

// subject returns the subject of a mail. Filters of operators search for it.
func (n *notice) subject() string {
	if n.alarms != nil {
		return n.alarmSubject()
	}
	return fmt.Sprintf("[%s] %s/%s => %s", n.Kind, n.Name, n.Addr, n.Status)
}

// body returns the text of a mail in ASCII. Filters of operators search for the
// first three lines.
func (n *notice) body() string {
	if n.alarms != nil {
		return n.alarmBody()
	}
	return fmt.Sprintf("Address: %s\nName: %s\nStatus: %s\n\n%s\nReported by %s at %s, transition %d.\n",
		n.Addr, n.Name, n.Status, n.text, n.host, n.time.Format(time.RFC3339), n.Number)
}

const (
	checkFails = "its health check fails"
	// maxFound is how many bytes of a check's error a notice has. A line of a mail has 998 at most.
	maxFound = 400
)

// CheckFound returns the explanation of a failed health check with its error, which may be "".
func CheckFound(failure string) string {
	if failure == "" {
		return checkFails
	}
	if len(failure) > maxFound {
		failure = failure[:maxFound] + " [...]"
	}
	return checkFails + ". The check found: " + strings.TrimSuffix(strings.Join(strings.Fields(failure), " "), ".")
}

// explanation returns what a change of health means. Other changes have a reason of their own.
func explanation(t failover.Transition) string {
	switch t.Status {
	case "healthy":
		return "its health check succeeds again"
	case "unhealthy":
		return checkFails
	}
	return "the reason is in the log"
}
