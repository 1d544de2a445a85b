package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"testing"
	"time"

	"murakumo/internal/core/availability"
	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
	"murakumo/internal/report/why"
	"murakumo/test/e2e/judge"
)

// This file collects what clients got and what daemons report, for package judge.

// requestLog has the requests of one client.
type requestLog struct {
	mu  sync.Mutex // guards all
	all []judge.Request
}

// add notes a request that ends now.
func (l *requestLog) add(began time.Time, served bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, judge.Request{Span: judge.Span{From: began, To: time.Now()}, Served: served})
}

// since returns the requests since a time, and the last one before it.
func (l *requestLog) since(from time.Time) []judge.Request {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearchFunc(l.all, from, func(r judge.Request, at time.Time) int { return r.To.Compare(at) })
	return slices.Clone(l.all[max(first-1, 0):])
}

// statusWatch asks hosts for their status all the time.
type statusWatch struct {
	mu      sync.Mutex // guards answers
	answers []statusAnswer
}

type statusAnswer struct {
	asked judge.Green
	control.Status
}

// watchStatus asks each host about every other second. It uses the API of mrkmctl status: the start
// of a program would cost more than the answer.
func watchStatus(t *testing.T, hosts []*host) *statusWatch {
	w := &statusWatch{}
	for i, h := range hosts {
		client := control.NewClient(h.socket())
		repeatEvery(t, 2*time.Second+time.Duration(i)*130*time.Millisecond, func() {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			began := time.Now()
			status, err := client.Status(ctx)
			if err != nil { // that is not green
				return
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			w.answers = append(w.answers, statusAnswer{judge.Green{Span: judge.Span{From: began, To: time.Now()}, Host: h.name}, status})
		})
	}
	return w
}

// take returns the answers since the last call.
func (w *statusWatch) take() (answers []statusAnswer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	answers, w.answers = w.answers, nil
	return answers
}

// isGreen reports whether an answer finds all well with a subject. A warning about something else
// would hide that, so it is enough that a host which hears all others shows a service as up.
func (a statusAnswer) isGreen(subject availability.Subject) bool {
	hearsAll := !slices.ContainsFunc(a.Hosts, func(h control.HostStatus) bool { return h.State != "alive" })
	showsUp := slices.ContainsFunc(a.Services, func(s control.ServiceStatus) bool {
		return availability.OfService(s.Name) == subject && s.Availability == availability.Up
	})
	return a.Verdict.Level == doctor.LevelOK || hearsAll && showsUp
}

// reports are what the daemons have said about some time.
type reports struct {
	during  judge.Span
	history why.History
	answers []statusAnswer
}

// askReports returns the reports from a time until now. The history is that of one host.
func askReports(t *testing.T, h *host, w *statusWatch, since time.Time) reports {
	t.Helper()
	r := reports{during: judge.Span{From: since, To: time.Now()}, answers: w.take()}
	var text string
	for range 3 { // on a busy machine, a host can be late with its journal
		text = h.mrkmctl(t, "why", "all", "--json", "--since", since.Format(time.RFC3339))
		r.history = why.History{}
		if err := json.Unmarshal([]byte(text), &r.history); err == nil && len(r.history.Missing) == 0 {
			return r
		}
	}
	t.Logf("%s has no complete history: %.300s", h.name, text)
	return r
}

// caseOf returns a case with the reports about a subject. The caller adds what the test knows.
func (r reports) caseOf(subject availability.Subject) judge.Case {
	c := judge.Case{Subject: string(subject.Kind) + " " + subject.Name, During: r.during}
	if subject.Host.IsValid() {
		c.Subject += " on " + subject.Host.String()
	}
	for _, p := range r.history.Periods {
		switch when := (judge.Span{From: p.From, To: cmp.Or(p.To, r.during.To)}); {
		case p.Subject == subject && p.State == availability.Down:
			c.Down = append(c.Down, when)
		case p.Subject == subject && p.State == availability.Degraded:
			c.Degraded = append(c.Degraded, when)
		}
	}
	for _, u := range r.history.Uptimes {
		if u.Subject == subject {
			for _, gap := range u.Gaps {
				c.Unknown = append(c.Unknown, judge.Span(gap))
			}
		}
	}
	for _, a := range r.answers {
		if a.isGreen(subject) {
			c.Greens = append(c.Greens, a.asked)
		}
	}
	return c
}
