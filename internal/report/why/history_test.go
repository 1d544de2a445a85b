package why

import (
	"strings"
	"testing"
)

// An incident can lie in a time that is unknown, also with all journals.
func TestOtherIncidentsDenyNoOutage(t *testing.T) {
	h := History{Incidents: []Incident{{}}}
	if got := h.Short(); !strings.Contains(got, "1 incident of which no outage is known") {
		t.Error(got)
	}
}

// One line about a degraded time does not blame its first cause alone.
func TestLineCountsCauses(t *testing.T) {
	if got := causesInLine(Incident{Degraded: 40, Causes: []string{"one", "two"}}); got != "one (and 1 more cause)" {
		t.Error(got)
	}
}
