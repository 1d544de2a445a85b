package state

import (
	"cmp"
	"errors"
	"time"
)

// Outcome is the result of a test of the watchdog.
type Outcome string

// The outcomes.
const (
	Fired  Outcome = "fired"  // it has reset the host on time
	Silent Outcome = "silent" // it has not
	Early  Outcome = "early"  // the host went down well before the timeout
)

// WatchdogTest is a test of one device.
type WatchdogTest struct {
	// Device is the path, and Identity the name that the driver has for it.
	Device   string    `json:"device"`
	Identity string    `json:"identity,omitempty"`
	At       time.Time `json:"at"`
	Outcome  Outcome   `json:"outcome"`
	// Boot identifies the boot in which it has begun.
	Boot string `json:"boot"`
}

// WatchdogTests are those of this host. A zero test stands for none.
type WatchdogTests struct {
	// Last is the latest one with a result.
	Last WatchdogTest `json:"last,omitzero"`
	// Running has the outcome that counts if the host goes down now.
	Running WatchdogTest `json:"running,omitzero"`
}

// WatchdogTests returns the tests.
func (s *File) WatchdogTests() WatchdogTests {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.data.WatchdogTests
}

// SetWatchdogTests saves the tests. It does not wait for the disk.
func (s *File) SetWatchdogTests(tests WatchdogTests) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data.WatchdogTests = tests
	s.save()
}

// Flush returns nil when all changes are on the disk.
func (s *File) Flush(patience time.Duration) error {
	var late error
	if !s.wait(patience) {
		late = errors.New("the disk is too slow")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.failure, late)
}
