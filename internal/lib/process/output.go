package process

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"
)

// output copies what a program writes from its pipes.
type output struct {
	pipes   []*os.File    // the ends that are read
	copied  chan struct{} // closed when no pipe is read any more
	isCut   atomic.Bool   // a pipe still had a writer then
	sink    *sink         // nil: none was started
	sinkErr error
}

// start starts a program with pipes for its output.
func (c Command) start(cmd *exec.Cmd) (*output, error) {
	out := &output{copied: make(chan struct{})}
	writers := []io.Writer{c.Stdout}
	if c.Stderr != nil {
		writers = append(writers, c.Stderr)
	}
	var ends []*os.File
	defer func() { closeAll(ends) }()
	for range writers {
		r, w, err := os.Pipe()
		if err != nil {
			closeAll(out.pipes)
			return nil, err
		}
		out.pipes, ends = append(out.pipes, r), append(ends, w)
		if c.Keepalived {
			// A script of another user can open /dev/stdout, which is /dev/null under keepalived.
			// Without this mode, only that fails.
			_ = w.Chmod(0o622)
		}
	}
	cmd.Stdout, cmd.Stderr = ends[0], ends[len(ends)-1]
	if err := cmd.Start(); err != nil {
		closeAll(out.pipes)
		return nil, err
	}
	if c.SurvivesCrash {
		out.sink, out.sinkErr = startSink(out.pipes)
	}
	go out.copy(writers)
	return out, nil
}

// copy copies each pipe to its writer, until all processes have closed it or its deadline is over.
func (o *output) copy(writers []io.Writer) {
	defer close(o.copied)
	var all sync.WaitGroup
	for i, pipe := range o.pipes {
		all.Go(func() {
			if _, err := io.Copy(writers[i], pipe); errors.Is(err, os.ErrDeadlineExceeded) {
				o.isCut.Store(true)
			}
		})
	}
	all.Wait()
}

// endOutput stops reading. If a process still has the output open, a sink reads on.
func (c Command) endOutput(o *output) {
	defer closeAll(o.pipes)
	for _, pipe := range o.pipes {
		_ = pipe.SetReadDeadline(time.Now()) // an open pipe always takes a deadline
	}
	if <-o.copied; !o.isCut.Load() {
		if o.sink != nil {
			o.sink.dismiss()
		}
		return
	}
	if o.sink == nil {
		o.sink, o.sinkErr = startSink(o.pipes)
	}
	if o.sink != nil {
		o.sinkErr = o.sink.takeOver()
	}
	if c.LeftBehind != nil {
		c.LeftBehind(o.sinkErr)
	}
}

func closeAll(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}
