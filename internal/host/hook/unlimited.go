package hook

import (
	"context"
	"errors"
	"time"

	"murakumo/internal/lib/process"
)

// executeUnlimited runs a hook that has no time limit, and returns at its Timeout at the latest. Its
// output and its end are logged until ctx is done.
func (r *Runner) executeUnlimited(ctx context.Context, h Hook) Result {
	start := time.Now()
	ended, continues := make(chan Result), make(chan struct{})
	r.background.Go(func() {
		result := Result{Hook: h, Outcome: OK}
		switch err := r.opts.Exec(ctx, h); {
		case errors.Is(err, process.ErrContinues):
			result.Continues = true
		case err != nil:
			result.Outcome, result.Err = Failed, err
		}
		result.Elapsed = time.Since(start)
		select {
		case ended <- result:
		case <-continues:
			if !result.Continues {
				logEnd(r.opts.Log, result.Outcome, result.Elapsed, result.Err, h.LogAttrs())
			}
		}
	})
	select {
	case result := <-ended:
		return result
	case <-time.After(h.Timeout):
		r.opts.Log.Info("hook continues in the background", h.LogAttrs()...)
		close(continues)
		return Result{Hook: h, Outcome: OK, Elapsed: time.Since(start), Continues: true}
	}
}
