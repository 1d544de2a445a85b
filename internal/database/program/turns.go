package program

import (
	"context"
	"sync"
)

// turns lets one status run at a time: a late answer would look like older data. Callers that wait share the next answer, so that a program
// that is slow, and allowed to be, is not called once for each of them.
type turns struct {
	running chan struct{} // has an element while status runs

	mu     sync.Mutex // guards what follows
	begun  uint64     // calls so far
	newest Answer     // the last good one, with the number of its call
	number uint64
}

func newTurns() *turns { return &turns{running: make(chan struct{}, 1)} }

// ask returns an answer to a call that began after this one.
func (x *turns) ask(ctx context.Context, status func(context.Context) (Answer, error)) (Answer, error) {
	x.mu.Lock()
	before := x.begun
	x.mu.Unlock()
	select {
	case x.running <- struct{}{}:
		defer func() { <-x.running }()
	case <-ctx.Done():
		return Answer{}, ctx.Err()
	}
	x.mu.Lock()
	if x.number > before {
		defer x.mu.Unlock()
		return x.newest, nil
	}
	x.begun++
	number := x.begun
	x.mu.Unlock()
	a, err := status(ctx)
	if err == nil {
		x.mu.Lock()
		x.newest, x.number = a, number
		x.mu.Unlock()
	}
	return a, err
}
