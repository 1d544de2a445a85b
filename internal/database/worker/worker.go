// Package worker runs both ends of a copy in processes of their own, so that the copy outlives a restart of a daemon.
//
// A worker is the daemon's program, and does what the daemon would do itself. It decides nothing, and no rule about data knows of it:
//
//   - The marker of the copy is among the data all the time. So the next daemon finds a host without data, and orders a copy.
//   - If that is an order to copy the same promotion of the same host, the worker goes on. Otherwise it ends, and another one begins.
//   - Without an order, a worker only transfers. It neither puts the copy in place nor lets it count.
//   - Without an order, it ends as a killed daemon does when anything else touches the copy, or when no order comes for long.
package worker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"murakumo/internal/database"
	"murakumo/internal/database/product"
	"murakumo/internal/database/service"
)

// The arguments that make the program a worker.
const (
	receiveCopy = "--receive-copy"
	sendCopy    = "--send-copy"
)

// order is what a daemon tells a worker. A worker can be of another release than the daemon, so fields are only added.
type order struct {
	Kind, Alias, Data, Unit, Folder string
	Self                            netip.Addr
	Keys                            []string
	Hosts                           []netip.Addr
	From                            database.Source
	Cancel                          bool
}

// options returns those of the server. present returns the newest order: a reload changes keys and hosts.
func options(present func() order, log *slog.Logger) database.ServerOptions {
	o := present()
	return database.ServerOptions{
		Alias: o.Alias, DataDir: o.Data, Unit: o.Unit, StateDir: o.Folder, Self: o.Self, Log: log,
		Keys: func() []string { return present().Keys }, OtherHosts: func() []netip.Addr { return present().Hosts },
	}
}

// available reports that this program can be a worker. That of a test mostly cannot.
var available bool

// newServer is a variable because tests have a product of their own.
var newServer = func(kind string, o database.ServerOptions) any { return product.Of(kind).New(o) }

// Main does the work and ends the process if that is a worker. Otherwise it returns at once. Only a program that has called it
// starts workers.
func Main() {
	available = true
	if len(os.Args) < 2 || os.Args[1] != receiveCopy && os.Args[1] != sendCopy {
		return
	}
	_ = os.WriteFile("/proc/self/comm", []byte("murakumo-copy"), 0) // only for ps
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)          // it is meant for the daemon
	work := receive
	if os.Args[1] == sendCopy {
		work = send
	}
	var o order
	err := json.NewDecoder(os.Stdin).Decode(&o)
	if err == nil {
		fmt.Print(".") // see start
		err = work(o, os.NewFile(3, "socket"))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "murakumo: the copy of %s: %v\n", o.Alias, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// send is a worker that sends the data of this host over a connection. It needs no daemon: it only reads, and ends with the connection.
func send(o order, socket *os.File) error {
	conn, err := net.FileConn(socket)
	if err := errors.Join(err, socket.Close()); err != nil {
		return err
	}
	server, ok := newServer(o.Kind, options(func() order { return o }, slog.Default())).(interface {
		Send(context.Context, net.Conn) error
	})
	if !ok {
		return fmt.Errorf("%s sends no copies", o.Kind)
	}
	return server.Send(context.Background(), conn)
}

// start starts a worker with a socket, and returns when it has its order. With systemd, it gets a scope: a unit can end
// its whole control group with the daemon.
func start(work string, o order, socket *os.File) (cmd *exec.Cmd, err error) {
	text, err := json.Marshal(o)
	if err != nil || !available {
		return nil, errors.Join(err, errors.ErrUnsupported)
	}
	plain := []string{fmt.Sprintf("/proc/%d/exe", os.Getpid()), work, o.Alias} // an upgrade may have replaced the file
	ways := [][]string{plain}
	if service.HasSystemd() {
		ways = [][]string{append([]string{"systemd-run", "--scope", "--quiet", "--collect", "--description=Murakumo copies the data of " + o.Alias}, plain...), plain}
	}
	for _, argv := range ways {
		cmd = exec.Command(argv[0], argv[1:]...)
		cmd.Stdin, cmd.Stderr, cmd.ExtraFiles = bytes.NewReader(text), os.Stderr, []*os.File{socket} // other users can read arguments
		cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Setsid: true}
		if err = begin(cmd); err == nil {
			return cmd, nil
		}
	}
	return nil, err
}

// begin starts a program, and waits until it prints something.
func begin(cmd *exec.Cmd) error {
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("start %s: %w", cmd.Path, errors.Join(err, cmd.Wait()))
	}
	return nil
}
