package hook

import (
	"context"
	"fmt"
	"time"

	"murakumo/internal/core/failover"
)

// Hook is a transition and the command to run for it.
type Hook struct {
	failover.Transition
	// Command is the argument vector; address, name and status are appended, unless
	// Plain is set. A program without a slash is looked up in a fixed PATH.
	//
	// An empty command runs nothing and ends as OK. Enqueue it all the same: it
	// replaces an older hook that still waits, such as an attach for a duty that
	// has been released since.
	Command []string
	Plain   bool
	// Before has to succeed before the command runs; nil: nothing has. Timeout does not limit it, but Kill ends it.
	Before func(context.Context) error
	// Timeout is how long the hook may run.
	Timeout time.Duration
	// Keepalived runs it as keepalived runs a notify script: nothing kills it. After Timeout it
	// counts as OK and continues in the background, beside the next hooks.
	Keepalived bool
	// Env are further environment variables.
	Env []string
}

// Outcome is how a hook ended.
type Outcome uint8

// Outcomes of a hook.
const (
	OK         Outcome = iota + 1 // exit status 0, or no command
	Failed                        // another exit status, not started, or the daemon stopped
	TimedOut                      // killed with its process group
	Superseded                    // replaced by a newer hook while it waited
)

// String returns ok, failed, timed out or superseded.
func (o Outcome) String() string {
	switch o {
	case OK:
		return "ok"
	case Failed:
		return "failed"
	case TimedOut:
		return "timed out"
	case Superseded:
		return "superseded"
	}
	return fmt.Sprintf("Outcome(%d)", uint8(o))
}

// Result is the end of one hook.
type Result struct {
	Hook    Hook
	Outcome Outcome
	Err     error         // why it failed or timed out
	Elapsed time.Duration // how long it ran; 0 if it was not started
	// Continues reports that its program still runs, see [Hook].Keepalived.
	Continues bool
}

// Executor runs one hook to its end and returns nil if the hook succeeded. It
// returns at most 2 s after ctx is done.
type Executor func(ctx context.Context, h Hook) error
