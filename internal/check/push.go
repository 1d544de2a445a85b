package check

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Push is a check for which the application reports its own health. Each report is the
// result of one run. A run without a report fails when its time is over.
//
// Probe waits for the next report until ctx ends. Run it again as soon as it returns,
// each time with the ttl as the timeout.
type Push struct {
	ttl time.Duration
	// reports is unbuffered: a report that no probe takes must not become the result of
	// a later one.
	reports chan bool
	retired chan struct{} // closed by Retire
}

// ErrRetired is returned by Report after Retire.
var ErrRetired = errors.New("the check was removed or replaced")

// NewPush returns a check without reports. ttl is the timeout of its runs; it appears in
// their errors.
func NewPush(ttl time.Duration) *Push {
	return &Push{ttl: ttl, reports: make(chan bool), retired: make(chan struct{})}
}

// Report hands a report of the application to a probe. It waits for one until ctx ends.
func (p *Push) Report(ctx context.Context, success bool) error {
	select {
	case p.reports <- success:
		return nil
	case <-p.retired:
		return ErrRetired
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Retire ends all waiting and future calls of Report. Call it once, after the last probe.
func (p *Push) Retire() { close(p.retired) }

// Probe waits for the next report and returns its result.
func (p *Push) Probe(ctx context.Context) error {
	noReport := func() error { return rewordedError{fmt.Sprintf("no report within %v", p.ttl), ctx.Err()} }
	if ctx.Err() != nil {
		// On a busy machine a probe can start late. Its result is ignored then, so leave
		// the report to the next one.
		return noReport()
	}
	select {
	case success := <-p.reports:
		if !success {
			return errors.New("the application reported a failure")
		}
		return nil
	case <-ctx.Done():
		return noReport()
	}
}
