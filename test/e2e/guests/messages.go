package guests

import "time"

// Pause is the time between a synced record and the next one.
const Pause = 250 * time.Millisecond

// Order is a message from the test to the agent in a guest.
type Order struct {
	ID     int
	Script string // for bash -e
	Write  string // in place of Script: a file to which the agent adds numbered records until that fails
}

// Report is a message from the agent. It is the result of an order, or has one of the last two fields.
type Report struct {
	ID     int
	Output string
	Error  string

	Booted bool
	Synced int // the number of a record for which fsync has returned
}
