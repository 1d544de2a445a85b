package hook

import (
	"errors"

	"murakumo/internal/core/failover"
)

// errStopped is the error of hooks that the end of the daemon cut short.
var errStopped = errors.New("the daemon stopped before the hook had ended")

// errKilled is the error of hooks that Kill ended.
var errKilled = errors.New("killed because it took too long while another host could take over")

// queueKey identifies a hook queue.
type queueKey struct {
	kind  failover.Kind
	alias string
}

// queue is the state of one hook queue; doc.go draws its states. The zero value
// is idle.
type queue struct {
	running  *Hook
	waiting  *Hook // only while another hook runs
	stopping bool  // no hook starts any more
}

func (q queue) isIdle() bool { return q.running == nil && q.waiting == nil }

// event is what happens to a queue. Exactly one field is set.
type event struct {
	enqueue *Hook
	ended   *Result // of the running hook
	stop    bool    // the daemon stops; the runner ends the running hook itself
}

// effects is what the runner has to do: record the ended hooks in this order,
// then start a hook.
type effects struct {
	ended []Result
	start *Hook
}

// step returns the next state of q and what the runner has to do.
func step(q queue, ev event) (queue, effects) {
	var out effects
	switch {
	case ev.enqueue != nil && q.stopping:
		out.ended = append(out.ended, Result{Hook: *ev.enqueue, Outcome: Failed, Err: errStopped})

	case ev.enqueue != nil && q.running == nil:
		q.running = ev.enqueue
		out.start = ev.enqueue

	case ev.enqueue != nil:
		if q.waiting != nil {
			out.ended = append(out.ended, Result{Hook: *q.waiting, Outcome: Superseded})
		}
		q.waiting = ev.enqueue

	case ev.ended != nil:
		out.ended = append(out.ended, *ev.ended)
		q.running, q.waiting = q.waiting, nil
		out.start = q.running

	case ev.stop:
		q.stopping = true
		if q.waiting != nil {
			out.ended = append(out.ended, Result{Hook: *q.waiting, Outcome: Failed, Err: errStopped})
			q.waiting = nil
		}
	}
	return q, out
}
