package doctor

import (
	"fmt"
	"time"

	"murakumo/internal/cluster/state"
)

// Watchdog is the device of a host with a fence, and its latest test.
type Watchdog struct {
	Device string `json:"device"`
	// Outcome is that of the test that began at Tested; "": there was none.
	Outcome state.Outcome `json:"outcome,omitempty"`
	Tested  time.Time     `json:"tested,omitzero"`
}

func (w Watchdog) String() string {
	day := w.Tested.Local().Format(time.DateOnly)
	switch w.Outcome {
	case state.Fired:
		return fmt.Sprintf("%s has reset the host in a test on %s", w.Device, day)
	case state.Silent:
		return fmt.Sprintf("%s has FAILED to reset the host in a test on %s", w.Device, day)
	case state.Early:
		return fmt.Sprintf("%s is not proved: in a test on %s, the host went down long before the timeout. Run mrkmctl test-fence there again", w.Device, day)
	}
	return w.Device + " is not tested. mrkmctl test-fence there tests it by a reset"
}

// watchdogs returns a line for each host with a fence, or "".
func (d Diagnosis) watchdogs() (text string) {
	for _, n := range d.Nodes {
		if n.Watchdog != nil {
			text += fmt.Sprintf("  %s: %v\n", n.Name, n.Watchdog)
		}
	}
	if text == "" {
		return ""
	}
	return "Watchdogs:\n" + text
}
