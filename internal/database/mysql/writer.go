package mysql

import "sync"

// backgroundWriter runs one write at a time for the reconciler, which must not wait for replicas.
type backgroundWriter struct {
	tasks     *tasks
	connector *connector

	busy sync.Mutex // held from a successful TryLock by the caller until the write has ended
}

// runAndUnlock runs statements on a primary in the background, and then releases busy. The caller
// has locked busy. done gets the result of the statements.
func (w *backgroundWriter) runAndUnlock(statements []statement, done func(error)) {
	w.tasks.group.Go(func() {
		defer w.busy.Unlock()
		c, err := w.connector.connect(w.tasks.ctx)
		if err != nil {
			return // the next reconcile retries
		}
		defer c.close()
		done(c.run(w.tasks.ctx, statements...))
	})
}
