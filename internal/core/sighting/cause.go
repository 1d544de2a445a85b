package sighting

import (
	"net/netip"

	"murakumo/internal/core/availability"
)

// Cause is something that can keep clients from a subject. It has all that its sentence needs, because it is stored with an outage.
type Cause struct {
	// Code is one of the reasons of docs/api.md. Problem is the code of a row of package problem, if the cause is one.
	Code    string `json:"code"`
	Problem string `json:"problem,omitempty"`
	// Subject is the only one that it concerns; zero: it concerns all that its host has.
	Subject availability.Subject `json:"subject,omitzero"`
	// Host is the one that it happened to, Other the second host of its sentence.
	Host  netip.Addr `json:"host,omitzero"`
	Other netip.Addr `json:"other,omitzero"`
	// User gave the command. From is the host on which that happened, unless it is Host.
	User string     `json:"user,omitempty"`
	From netip.Addr `json:"from,omitzero"`
	// Detail is an error or a note.
	Detail string `json:"detail,omitempty"`
}

// causesOf returns what was wrong with a subject during an outage, the oldest first.
func (e Evidence) causesOf(o Outage) (all []Sighting[Cause]) {
	for _, l := range e.Logs {
		for _, c := range l.Causes {
			if c.Overlaps(o.From, o.To) && (c.Saw.Subject == o.Subject || c.Saw.Subject == availability.Subject{}) {
				all = append(all, c)
			}
		}
	}
	return all
}
