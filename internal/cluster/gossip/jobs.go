package gossip

import "sync"

// jobs runs a bounded number of goroutines for one owner. Unlike an errgroup,
// it can be asked to start one while the owner waits for them.
type jobs struct {
	limit int
	all   sync.WaitGroup

	mu      sync.Mutex // guards all below
	running int
	keys    map[string]bool // of those that are running
	ended   bool
}

// try starts fn and returns true, unless too many are running, Wait was called, or one with
// the same key is running. An empty key is that of no job.
func (j *jobs) try(key string, fn func()) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ended || j.running >= j.limit || j.keys[key] {
		return false
	}
	j.running++
	if key != "" {
		if j.keys == nil {
			j.keys = make(map[string]bool)
		}
		j.keys[key] = true
	}
	j.all.Go(func() {
		defer j.finish(key)
		fn()
	})
	return true
}

func (j *jobs) finish(key string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.keys, key)
	j.running--
}

// Wait starts no more jobs and waits for those that are running.
func (j *jobs) Wait() {
	j.mu.Lock()
	j.ended = true
	j.mu.Unlock()
	j.all.Wait()
}
