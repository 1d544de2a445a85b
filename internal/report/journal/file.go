package journal

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"

	"murakumo/internal/lib/wake"
)

const (
	// retryAfter is the time between two attempts to write while the disk refuses.
	retryAfter = 30 * time.Second
	// patience is how long the end of Run waits for the disk.
	patience = 2 * time.Second
)

// file follows lines that its owner has in memory. Only its one writer waits for the disk. That appends
// new lines, and writes all lines again when the file has reached its limit.
type file struct {
	opts  Options
	limit int
	// all returns the whole content. It calls restart under the lock under which the owner adds lines.
	all  func() []byte
	wake wake.Signal // for the writer
	size int         // only the writer uses it

	mu      sync.Mutex // guards what follows; not held during disk access
	pending []byte     // the lines that are not in the file yet
	stale   bool       // the whole file has to be written
}

func newFile(o Options, limit int, all func() []byte) *file {
	if o.Append == nil {
		o.Append = appendFile
	}
	return &file{opts: o, limit: limit, all: all, wake: wake.New()}
}

// add adds lines to the end.
func (f *file) add(text []byte) {
	if f.opts.Path == "" {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.pending = append(f.pending, text...); len(f.pending) > f.limit/2 {
		f.pending, f.stale = nil, true
	}
	f.wake.Set()
}

// prepend adds a line before those that are not written yet.
func (f *file) prepend(text []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending = append(bytes.Clone(text), f.pending...)
}

// outdate notes that the next write has to replace the file.
func (f *file) outdate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stale = true
}

// restart returns what was still to do, and forgets it.
func (f *file) restart() (pending []byte, stale bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	pending, stale = f.pending, f.stale
	f.pending, f.stale = nil, false
	return pending, stale
}

// read returns the lines of earlier runs. The last one is empty, or incomplete after a power failure.
func (f *file) read() [][]byte {
	text, err := os.ReadFile(f.opts.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.opts.Log.Warn("cannot read the journal of earlier runs; starting a new one", "path", f.opts.Path, "error", err)
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	if f.size = len(text); len(lines[len(lines)-1]) > 0 || err != nil {
		f.outdate()
	}
	return lines
}

// flush writes what is not in the file yet.
func (f *file) flush() error {
	pending, stale := f.restart()
	if !stale && f.size+len(pending) <= f.limit {
		if len(pending) == 0 || f.opts.Append(f.opts.Path, pending) == nil {
			f.size += len(pending)
			return nil
		}
		// Perhaps the file or its folder is gone.
	}
	all := f.all()
	if err := f.opts.Replace(f.opts.Path, all); err != nil {
		f.outdate()
		return err
	}
	f.size = len(all)
	return nil
}

// follow calls write at first, after each change, and again while it fails. It calls tick at each of ticks,
// which can be nil. It returns when what was added before the end of ctx is written, too.
func (f *file) follow(ctx context.Context, write func() error, ticks <-chan time.Time, tick func()) {
	for {
		ended := ctx.Err() != nil
		var retry <-chan time.Time
		if err := write(); ended {
			return
		} else if err != nil {
			retry = time.After(retryAfter)
		}
		select {
		case <-f.wake:
		case <-ticks:
			tick()
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// beside runs the writer until work has returned, and waits a short time for its end.
func (f *file) beside(writer, work func()) {
	if f.opts.Path == "" {
		work()
		return
	}
	written := make(chan struct{})
	go func() { // a disk can hang for ever, so this goroutine may outlive the call
		defer close(written)
		writer()
	}()
	work()
	limit := time.NewTimer(patience)
	defer limit.Stop()
	select {
	case <-written:
	case <-limit.C:
		f.opts.Log.Warn("the disk is too slow: the journal lacks its last entries", "path", f.opts.Path)
	}
}

// appendFile adds to a file and returns when that is durable.
func appendFile(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}
