package vip

import (
	"context"
	"time"
)

// This file lets Run own the goroutines that other methods ask for.

// begin makes Run call job in the background, until end is called or Run ends. The caller holds mu.
func (m *Manager) begin(job func(context.Context)) (end context.CancelFunc) {
	ctx, end := context.WithCancel(context.Background())
	m.jobs = append(m.jobs, func(running context.Context) {
		defer context.AfterFunc(running, end)()
		job(ctx)
	})
	m.wake.Set()
	return end
}

// startJobs starts the jobs that were begun since its last call.
func (m *Manager) startJobs(ctx context.Context, background func(func())) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, job := range m.jobs {
		background(func() { job(ctx) })
	}
	m.jobs = nil
}

// sleep returns after a time, or when ctx is done.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
