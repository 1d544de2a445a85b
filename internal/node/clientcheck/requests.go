package clientcheck

import (
	"time"

	"murakumo/internal/cluster/call"
	"murakumo/internal/lib/deflate"
)

// pollRequest returns the latest results of a tester by alias, and nil if its release lacks the
// request. It never waits for a test: a host serves few requests at a time, and a failover needs them.
var pollRequest = call.Declare[poll, map[string]result]("client-check", call.Direct)

// poll asks for the client checks of some aliases. The checks themselves never travel.
type poll struct {
	// Series has a number for each alias. It changes whenever the sender begins to serve the alias,
	// and earlier results no longer count then.
	Series map[string]uint16 `json:"series"`
	// Begin asks for new tests, whose results a later poll gets.
	Begin bool `json:"begin,omitempty"`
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
}

// split divides a poll into polls that fit a packet each.
func (p poll) split() (parts []poll) {
	const room, perAlias = deflate.PacketSize - 100, len(`"":65535,`)
	left := 0
	for alias, series := range p.Series {
		if left < len(alias)+perAlias {
			parts = append(parts, poll{Series: map[string]uint16{}, Begin: p.Begin})
			left = room
		}
		parts[len(parts)-1].Series[alias] = series
		left -= len(alias) + perAlias
	}
	return parts
}
