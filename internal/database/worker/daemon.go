package worker

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"murakumo/internal/database"
)

// This file is the daemon's side.

// orderEvery is the time between two orders. The worker answers each with its progress.
const orderEvery = time.Second

// Workers are those of one database. They are a [database.Workers].
type Workers struct {
	Kind string
	database.ServerOptions
	// Restarts reports whether the daemon ends now, and another one follows.
	Restarts func() bool
}

func (w Workers) order(from database.Source) order {
	return order{Kind: w.Kind, Alias: w.Alias, Data: w.DataDir, Unit: w.Unit, Folder: w.StateDir, Self: w.Self, Keys: w.Keys(), Hosts: w.OtherHosts(), From: from}
}

var errNoResult = errors.New("the process that copies has ended without a result")

// Receive lets a worker copy the data of a primary, or go on with that.
func (w Workers) Receive(ctx context.Context, from database.Source, here func(context.Context, database.Source) error) error {
	if !available {
		return here(ctx, from)
	}
	dir, err := os.Open(w.StateDir)
	if err != nil {
		return w.without(ctx, from, here, err)
	}
	defer dir.Close()
	id := sha256.Sum256([]byte(w.DataDir))
	socket := &net.UnixAddr{Net: "unix", Name: fmt.Sprintf("/proc/self/fd/%d/copy-%x.sock", dir.Fd(), id[:8])} // a path has 107 bytes at most
	defer func() {
		if !w.Restarts() {
			_ = os.Remove(socket.Name) // so does the next copy
		}
	}()
	if conn, err := net.DialUnix("unix", nil, socket); err == nil {
		w.Log.Info("database: found the copy that an earlier daemon has begun", "alias", w.Alias)
		if err := w.follow(ctx, conn, from); !errors.Is(err, errNoResult) { // otherwise it was of another primary, or not whole any more
			return err
		}
	}
	conn, cmd, err := w.launch(socket, from)
	if err != nil {
		return w.without(ctx, from, here, err)
	}
	err = w.follow(ctx, conn, from)
	if ctx.Err() == nil || !w.Restarts() {
		_ = cmd.Wait() // the result says more
	}
	return err
}

// without copies in the daemon, such as when its own disk is full.
func (w Workers) without(ctx context.Context, from database.Source, here func(context.Context, database.Source) error, why error) error {
	w.Log.Info("database: this copy begins again if the daemon restarts", "alias", w.Alias, "error", why)
	return here(ctx, from)
}

// launch starts a worker that listens at a socket, and connects to it.
func (w Workers) launch(socket *net.UnixAddr, from database.Source) (*net.UnixConn, *exec.Cmd, error) {
	_ = os.Remove(socket.Name) // of a worker that has ended
	l, err := net.ListenUnix("unix", socket)
	if err != nil {
		return nil, nil, err
	}
	l.SetUnlinkOnClose(false)
	defer l.Close()
	file, err := l.File()
	if err := errors.Join(err, os.Chmod(socket.Name, 0o600)); err != nil {
		return nil, nil, err
	}
	defer file.Close()
	conn, err := net.DialUnix("unix", nil, socket)
	if err != nil {
		return nil, nil, err
	}
	cmd, err := start(receiveCopy, w.order(from), file)
	if err != nil {
		conn.Close()
	}
	return conn, cmd, err
}

// follow repeats the order and passes reports on, until the worker has ended or the daemon restarts.
func (w Workers) follow(ctx context.Context, conn net.Conn, from database.Source) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	defer conn.Close()
	ended := make(chan error, 1)
	reading.Go(func() { ended <- w.read(conn) })
	o, done := w.order(from), ctx.Done()
	for {
		_ = json.NewEncoder(conn).Encode(o) // read notices that the worker has ended
		select {
		case err := <-ended:
			if err != nil && ctx.Err() != nil {
				return ctx.Err()
			}
			return err
		case <-done:
			if w.Restarts() {
				return ctx.Err()
			}
			o.Cancel, done = true, nil
		case <-time.After(orderEvery):
			o.Keys, o.Hosts = w.Keys(), w.OtherHosts()
		}
	}
}

// read returns the result of a worker when that has ended.
func (w Workers) read(conn net.Conn) error {
	result := errNoResult
	for reports := json.NewDecoder(conn); ; {
		var r report
		switch err := reports.Decode(&r); {
		case err != nil:
			return result
		case r.Log != nil:
			w.log(r.Log)
		case r.Kept != "" && w.OnCopyStart != nil:
			w.OnCopyStart(r.Kept)
		case r.Progress != nil:
			w.ReportProgress(r.Progress[0], r.Progress[1])
		case r.Result != nil && *r.Result == "":
			result = nil
		case r.Result != nil:
			result = errors.New(*r.Result)
		}
	}
}

// log repeats a line of the worker's log.
func (w Workers) log(line []byte) {
	var head struct {
		Level slog.Level
		Msg   string
	}
	var fields map[string]any
	if errors.Join(json.Unmarshal(line, &head), json.Unmarshal(line, &fields)) != nil {
		return
	}
	var attributes []any
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if key != slog.TimeKey && key != slog.LevelKey && key != slog.MessageKey {
			attributes = append(attributes, key, fields[key])
		}
	}
	w.Log.Log(context.Background(), head.Level, head.Msg, attributes...)
}

// Send lets a worker send the data of this host over a connection.
func (w Workers) Send(ctx context.Context, conn *net.TCPConn, here func(context.Context, net.Conn) error) error {
	file, err := conn.File()
	if err != nil {
		return err
	}
	cmd, err := start(sendCopy, w.order(database.Source{}), file)
	defer file.Close()
	if err != nil {
		_ = syscall.SetNonblock(int(file.Fd()), true) // the attempt has changed that for the socket
		return here(ctx, conn)
	}
	file.Close()
	conn.Close() // the other host has to notice the end of the worker
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // after a restart, the kernel waits for it
	select {
	case err := <-ended:
		if err != nil {
			err = fmt.Errorf("%w: the log of the other host has the reason", err)
		}
		return err
	case <-ctx.Done():
		if !w.Restarts() {
			_ = cmd.Process.Kill() // it may have ended
			<-ended
		}
		return nil
	}
}
