package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"murakumo/internal/core/problem"
)

// Diagnosis is the result of mrkmctl doctor: what is wrong, the worst first, and what was measured.
type Diagnosis struct {
	// Headline says what is down or degraded, and for how long; "": nothing is.
	Headline string    `json:"headline,omitempty"`
	Findings []Finding `json:"findings"`
	Nodes    []Node    `json:"nodes"`
	// Needed has the services that need the host that asks; see [Assessment.Needing].
	Needed []Outlook `json:"needed,omitempty"`
	// NotReady has what that host lacks; see [Assessment.Lacks].
	NotReady []Lack `json:"not_ready,omitempty"`
}

// Node is a host with its report, as the API shows it.
type Node struct {
	Address netip.Addr `json:"address"`
	Name    string     `json:"name"`
	// Own reports that this is the host that asks.
	Own bool `json:"own,omitempty"`
	// Status is that in the table of the host that asks, since Since.
	Status string    `json:"status,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	// Silent reports that there is no report.
	Silent bool `json:"silent,omitempty"`
	// Ahead is how many seconds its clock is ahead of those of most hosts.
	Ahead float64 `json:"ahead"`
	Report
}

// NewDiagnosis returns a diagnosis whose lists are never null in JSON.
func NewDiagnosis(findings []Finding, nodes []Node) Diagnosis {
	d := Diagnosis{Findings: append([]Finding{}, findings...), Nodes: append([]Node{}, nodes...)}
	for i := range d.Nodes {
		n := &d.Nodes[i]
		n.Links, n.Heard = append([]Link{}, n.Links...), append([]netip.Addr{}, n.Heard...)
		n.Problems, n.Standings, n.Hearing, n.Listeners = nil, nil, nil, nil
		n.Definitions = nil
	}
	return d
}

// Text returns the diagnosis for people: what is wrong, and then the time between each pair.
func (d Diagnosis) Text() string {
	var parts []string
	if d.Headline != "" {
		parts = append(parts, d.Headline+"\n")
	}
	findings := foldHosts(d.Findings)
	for _, part := range []struct {
		title string
		has   problem.Severity
	}{
		{"Critical:\n", problem.Critical},
		{"Warning:\n", problem.Warning},
		{"Info:\n", problem.Info},
		{"Unknown:\n", problem.Unknown},
	} {
		text := part.title
		for _, f := range findings {
			if f.Severity() != part.has {
				continue
			}
			text += fmt.Sprintf("  %s\n    %s\n", f.with(f.Text), f.Remedy)
			if f.SameOn != nil {
				text += "    The same on " + strings.Join(f.SameOn, ", ") + ".\n"
			}
		}
		if text != part.title {
			parts = append(parts, text)
		}
	}
	if len(d.Findings) == 0 && len(d.NotReady) == 0 {
		parts = []string{"Nothing is wrong.\n"}
	}
	if len(d.NotReady) > 0 {
		text := "This host is not ready:\n"
		for _, l := range d.NotReady {
			text += "  " + l.String() + "\n"
		}
		parts = append(parts, text)
	}
	if len(d.Needed) > 0 {
		heading := "Do not stop this host. Without it"
		if slices.ContainsFunc(d.Findings, func(f Finding) bool { return f.Code == problem.Alone.Code || f.Code == problem.Deaf.Code }) {
			heading += ", as far as it knows"
		}
		parts = append(parts, heading+":\n  "+strings.Join(Sentences(d.Needed), "\n  ")+"\n")
	}
	if text := d.watchdogs(); text != "" {
		parts = append(parts, text)
	}
	if len(d.Nodes) > 0 {
		parts = append(parts, d.matrix())
	}
	return strings.Join(parts, "\n")
}

// matrix returns the time between each pair.
func (d Diagnosis) matrix() string {
	var b strings.Builder
	width := len("from")
	for _, n := range d.Nodes {
		width = max(width, len(n.Name))
	}
	b.WriteString("Shortest time of a packet and its response; - if none came:\n")
	fmt.Fprintf(&b, "  %-*s", width, "from")
	for _, n := range d.Nodes {
		fmt.Fprintf(&b, "  %*s", max(width, 8), n.Name)
	}
	b.WriteString("\n")
	for _, from := range d.Nodes {
		fmt.Fprintf(&b, "  %-*s", width, from.Name)
		for _, to := range d.Nodes {
			cell := "-"
			for _, l := range from.Links {
				if l.To == to.Address && l.Received > 0 {
					cell = seconds(l.Seconds).Round(10 * time.Microsecond).String()
				} else if l.To == to.Address && l.Late > 0 {
					cell = "late"
				}
			}
			if from.Address == to.Address {
				cell = "."
			}
			fmt.Fprintf(&b, "  %*s", max(width, 8), cell)
		}
		b.WriteString("\n")
	}
	return b.String()
}
