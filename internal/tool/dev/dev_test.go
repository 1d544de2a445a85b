package dev

import (
	"strings"
	"testing"

	"murakumo/internal/report/control"
	"murakumo/internal/report/doctor"
)

// TestIsComplete: the development cluster is shown when the nodes know each other, and not before.
func TestIsComplete(t *testing.T) {
	for text, want := range map[string]bool{
		"ok active standby standby":      true,
		"ok":                             false,
		"ok active standby":              false,
		"ok active standby starting":     false,
		"unknown active standby standby": false,
	} {
		words, service := strings.Fields(text), control.ServiceStatus{}
		for _, state := range words[1:] {
			service.Hosts = append(service.Hosts, control.Part{State: state})
		}
		if isComplete(control.Status{Verdict: doctor.Verdict{Level: doctor.Level(words[0])}, Services: []control.ServiceStatus{service}}) != want {
			t.Errorf("%s: want %t", text, want)
		}
	}
}
