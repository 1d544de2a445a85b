package clientcheck

import (
	"encoding/json"
	"net/netip"
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/core/availability"
	"murakumo/internal/lib/deflate"
)

// pollRequest returns the latest results of a tester by alias, and nil if its release lacks the
// request. It never waits for a test: a host serves few requests at a time, and a failover needs them.
var pollRequest = call.Declare[poll, map[string]result]("client-check", call.Direct)

// poll asks for the client checks of some aliases. The checks themselves never travel.
type poll struct {
	Aliases map[string]question `json:"aliases"`
	// Begin asks for new tests, whose results a later poll gets.
	Begin bool `json:"begin,omitempty"`
}

// question is the part of a poll about one alias.
type question struct {
	// Series changes whenever the sender begins to serve the alias. Earlier results no longer count then.
	Series  uint16  `json:"n"`
	Verdict verdict `json:"verdict,omitzero"`
	// First is the virtual IP that the sender wants tested, if it has a site.
	First netip.Addr `json:"first,omitzero"`
}

// verdict is what the sender has concluded from all testers. The zero value is that clients are served.
type verdict struct {
	State availability.State `json:"state"`
	// For is how long the state has lasted. It is 0 if the sender only remembers the verdict of earlier tests, as during a takeover.
	For time.Duration `json:"for"`
	// ByActive reports that the service is down only because a listener or a unit of the active host is: the tests alone prove no outage.
	ByActive bool `json:"by_listener,omitempty"`
}

// result is what a tester knows of one alias. The zero value means that no test has ended yet.
type result struct {
	// Refusal is why the host does not test.
	Refusal string `json:"refusal,omitempty"`
	// Check is the fingerprint of the check, and Proven reports that the tester knows of a success.
	Check  string `json:"check,omitempty"`
	Proven bool   `json:"proven,omitempty"`
	// Failures is how many tests in a row have failed. The first of them began FailingFor ago.
	Failures   int           `json:"failures,omitempty"`
	FailingFor time.Duration `json:"failing_for,omitempty"`
	Error      string        `json:"error,omitempty"`
	// FromFirst reports that no test of the series has succeeded before them.
	FromFirst bool `json:"from_first,omitempty"`
	// Answered reports that the server has answered the latest test that failed.
	Answered bool `json:"answered,omitempty"`
	// Glitches counts how often tests have lately failed between two that succeeded. GlitchError is that of the latest one.
	Glitches    int    `json:"glitches,omitempty"`
	GlitchError string `json:"glitch_error,omitempty"`
	// Further is about the other virtual IPs. All else is about the first one.
	Further further `json:"further,omitzero"`
}

// split divides a poll into polls that fit a packet each.
func (p poll) split() (parts []poll) {
	const room = deflate.PacketSize - 100 // for the name of the request, and its head
	left := 0
	for alias, q := range p.Aliases {
		encoded, _ := json.Marshal(q)
		size := len(alias) + len(`"":,`) + len(encoded)
		if left < size {
			parts = append(parts, poll{Aliases: map[string]question{}, Begin: p.Begin})
			left = room
		}
		parts[len(parts)-1].Aliases[alias] = q
		left -= size
	}
	return parts
}
