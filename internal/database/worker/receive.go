package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"murakumo/internal/database"
	"murakumo/internal/database/datadir"
)

// This file is the worker that receives a copy.

const (
	// orphanFor is how long a worker waits for the next daemon, and orphanTick the time between two looks at the copy meanwhile.
	orphanFor  = 10 * time.Minute
	orphanTick = 200 * time.Millisecond
)

// report is what a worker tells the daemon. One field is set.
type report struct {
	Log      json.RawMessage `json:",omitempty"`
	Kept     string          `json:",omitempty"`
	Progress *[2]uint64      `json:",omitempty"` // done and total
	// Result is the last report: the error, or "" if the copy is complete.
	Result *string `json:",omitempty"`
}

// receiver is what the copy and the loop of a worker share.
type receiver struct {
	mu       sync.Mutex // guards what follows
	ordered  *sync.Cond // there is a daemon
	daemon   net.Conn   // nil: there is none
	order    order
	progress *[2]uint64
}

func (r *receiver) present() order {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.order
}

func (r *receiver) set(daemon net.Conn, o order) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.daemon, r.order = daemon, o
	r.ordered.Broadcast()
}

// attend returns when a daemon has ordered this copy, or its end.
func (r *receiver) attend() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.daemon == nil {
		r.ordered.Wait()
	}
}

// tell sends a report if there is a daemon. One that is frozen does not fill the socket: it asks for no progress.
func (r *receiver) tell(x report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.daemon != nil {
		_ = json.NewEncoder(r.daemon).Encode(x) // serve notices that it has ended
	}
}

// Write takes a line of the log.
func (r *receiver) Write(line []byte) (int, error) {
	r.tell(report{Log: line})
	return len(line), nil
}

func (r *receiver) noteProgress(done, total uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = &[2]uint64{done, total}
}

func (r *receiver) tellProgress() {
	r.mu.Lock()
	progress := r.progress
	r.mu.Unlock()
	r.tell(report{Progress: progress})
}

// receive copies the data, and serves one daemon after the other until that has ended.
func receive(first order, socket *os.File) error {
	l, err := net.FileListener(socket)
	if err := errors.Join(err, socket.Close()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	r := &receiver{order: first}
	r.ordered = sync.NewCond(&r.mu)
	o := options(r.present, slog.New(slog.NewJSONHandler(r, nil)))
	o.OnCopyStart, o.OnProgress = func(folder string) { r.tell(report{Kept: folder}) }, r.noteProgress
	o.Attend = func() error { r.attend(); return ctx.Err() }
	server, ok := newServer(first.Kind, o).(interface {
		Receive(context.Context, database.Source) error
	})
	if !ok {
		return fmt.Errorf("%s receives no copies", first.Kind)
	}
	ended := make(chan error, 2) // the process ends with the first of both
	go func() {
		r.attend()
		result := ""
		if err := server.Receive(ctx, first.From); err != nil {
			result = err.Error()
		}
		if ctx.Err() == nil || result == "" {
			r.tell(report{Result: &result})
		}
		ended <- nil
	}()
	go func() { ended <- r.serve(l.(*net.UnixListener), first, cancel) }()
	return <-ended
}

// serve takes the orders of daemons. It returns why the worker has to end at once.
func (r *receiver) serve(l *net.UnixListener, first order, cancel func()) error {
	daemon, err := awaitDaemon(l, func() bool { return true })
	for err == nil {
		last := first
		for orders := json.NewDecoder(daemon); orders.Decode(&last) == nil; r.tellProgress() {
			if last.Cancel || !isSame(last.From, first.From) {
				cancel()
			}
			r.set(daemon, last)
		}
		r.set(nil, last)
		daemon.Close()
		pin := (&datadir.Dir{Path: first.Data}).PinCopy()
		daemon, err = awaitDaemon(l, pin.Holds)
		pin.Close()
	}
	return err
}

// isSame reports whether two sources are the same primary: the same promotion of the same data on the same host.
func isSame(a, b database.Source) bool {
	return a.Host == b.Host && a.SystemID == b.SystemID && a.Timeline == b.Timeline
}

// awaitDaemon returns the connection of the next daemon. untouched reports whether the copy is still that of this worker.
func awaitDaemon(l *net.UnixListener, untouched func() bool) (net.Conn, error) {
	for end := time.Now().Add(orphanFor); time.Now().Before(end); {
		_ = l.SetDeadline(time.Now().Add(orphanTick)) // Accept has the error, too
		daemon, err := l.Accept()
		if !untouched() {
			return nil, errors.New("the daemon has ended, and the data folder has no copy of this process")
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return daemon, err
		}
	}
	return nil, fmt.Errorf("no daemon has asked for it for %v", orphanFor)
}
