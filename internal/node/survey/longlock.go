package survey

import "sync"

// longLock is a mutex whose holder may wait for other hosts. Virtual time stands still while a goroutine
// waits for a [sync.Mutex], and goes on while it waits for a longLock. The zero value is unlocked.
type longLock struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until it has the lock.
func (l *longLock) Lock() {
	l.once.Do(func() { l.held = make(chan struct{}, 1) })
	l.held <- struct{}{}
}

// Unlock releases the lock.
func (l *longLock) Unlock() { <-l.held }
