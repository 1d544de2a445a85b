// Package service starts and watches a database server on this host, through systemd where that
// runs. It is independent of the product.
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/core/problem"
	"murakumo/internal/database/datadir"
	"murakumo/internal/host/systemd"
)

// Service is a server as this host runs it.
type Service struct {
	Name string // for people
	Unit string // of systemd
	// Command returns the command that starts the server on a host without systemd.
	Command func(context.Context) *exec.Cmd
	// Process returns the main process of the server.
	Process func() (pid int, running bool)
	// Log returns the files to which the server writes its errors now. They need not exist.
	Log func() []string
	// Explain extracts from a log why the server does not start, or returns "". Clients can write
	// to the log, so the result is only shown and decides nothing.
	Explain func(log []byte) string
	// Diagnose returns the faults of a start that has failed. It can be nil.
	Diagnose func(FailedStart) problem.Faults
	// Owner is the user that reads the log.
	Owner datadir.Owner
	// LastStart is the last start.
	LastStart *LogPosition
}

// LogPosition is a position in the server's log: the time of a start or of a command, and the sizes of
// the log files then. What comes before it can be errors of last week.
type LogPosition struct {
	at    time.Time
	owner datadir.Owner
	log   func() []string
	sizes map[string]int64
	// connected reports that the server has accepted a connection since then. So a start has not failed.
	connected bool
}

// NoteConnection records that the server has accepted a connection, so the log since then is not that of a failed start.
func (p *LogPosition) NoteConnection() { p.connected = true }

// LogPositionNow returns the present position in the log.
func LogPositionNow(owner datadir.Owner, log func() []string) *LogPosition {
	s := &LogPosition{at: time.Now(), owner: owner, log: log, sizes: map[string]int64{}}
	for _, file := range log() {
		s.sizes[file] = fileSize(file)
	}
	return s
}

const (
	// startTimeout is how long a server may take until it has a process. It may recover for longer
	// after that.
	startTimeout = 15 * time.Second
	// appearTimeout is how long the process may take to appear after the start command has succeeded.
	appearTimeout = 3 * time.Second
	// ConnectTimeout is how long a server that is not overloaded needs at most to accept a connection.
	ConnectTimeout = 2 * time.Second
)

// Start starts a server that is not running, and returns when it has a process. The start command
// can run on after that, in background.
func (s Service) Start(ctx context.Context, background *sync.WaitGroup) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	s.NoteStart()
	cmd := s.command(ctx)
	// The command can block until the server accepts connections. Start does not wait for that.
	ended := make(chan error, 1)
	background.Go(func() {
		var out LimitedBuffer
		cmd.Stdout, cmd.Stderr = &out, &out
		err := cmd.Run()
		if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			firstLine, _, _ := strings.Cut(strings.TrimSpace(out.String()), "\n") // the rest is advice, or the log
			reason := cmp.Or(s.Explain([]byte(firstLine)), firstLine)
			ended <- fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, reason)
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(appearTimeout):
			ended <- errors.New("it has ended again")
		}
	})
	for {
		if _, running := s.Process(); running {
			return nil // also if something else has started it, and the command has failed because of that
		}
		select {
		case err := <-ended:
			return s.Failure(err.Error())
		case <-ctx.Done():
			return s.Failure(strings.Join(cmd.Args, " ") + " has started no server")
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// NoteStart makes what follows the last start, for a caller that starts the server in its own way.
func (s Service) NoteStart() { *s.LastStart = *LogPositionNow(s.Owner, s.Log) }

func (s Service) command(ctx context.Context) *exec.Cmd {
	var cmd *exec.Cmd
	if systemd.Runs() {
		cmd = restartCommand(ctx, s.Unit)
	} else {
		cmd = s.Command(ctx)
		cmd.Cancel = func() error { return cmd.Process.Kill() } // and not its children: the server is one of them
	}
	cmd.WaitDelay = time.Second // the server can keep the output open
	return cmd
}

// Connect connects to a server as soon as that accepts connections. It may have started a moment ago.
func Connect[C any](ctx context.Context, s Service, connect func(context.Context) (C, error)) (C, error) {
	for {
		c, err := connect(ctx)
		if err == nil {
			s.LastStart.NoteConnection()
			return c, nil
		}
		if _, running := s.Process(); !running && s.LastStart.connected { // as in a restart by an operator
			return c, errors.New(s.Name + " has ended")
		} else if !running {
			return c, s.Failure("it has ended right after its start")
		}
		select {
		case <-ctx.Done():
			return c, fmt.Errorf("%s does not accept connections yet: see %s: %w", s.Name, s.logs(), err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Wait returns when the process that find returns has ended, or ctx is done.
func Wait(ctx context.Context, find func() (pid int, running bool)) {
	for ctx.Err() == nil {
		pid, running := find()
		if !running {
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			continue
		}
		fd, err := unix.PidfdOpen(pid, 0)
		if err != nil {
			return // it has just ended
		}
		for ctx.Err() == nil {
			exited := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
			n, err := unix.Poll(exited, 1000)
			if n > 0 || err != nil && !errors.Is(err, unix.EINTR) {
				break
			}
		}
		unix.Close(fd)
		return
	}
}

// Until polls a condition until it is true. what describes the condition for errors.
func Until(ctx context.Context, what string, condition func() (bool, error)) error {
	delay := 2 * time.Millisecond
	for {
		ok, err := condition()
		if err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w", what, ctx.Err())
		case <-time.After(delay):
		}
		delay = min(2*delay, 50*time.Millisecond)
	}
}

// maxPrinted is how many bytes of the output of a program are kept.
const maxPrinted = 1 << 20

// LimitedBuffer keeps the beginning of what a program prints.
type LimitedBuffer struct{ text []byte }

func (p *LimitedBuffer) Write(text []byte) (int, error) {
	room := maxPrinted - len(p.text)
	p.text = append(p.text, text[:min(len(text), room)]...)
	return len(text), nil
}

func (p *LimitedBuffer) String() string { return string(p.text) }

// Output runs a program and returns its output. An error includes the last line of the output.
func Output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		out = append(out, exit.Stderr...)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, LastLine(string(out)))
	}
	return string(out), nil
}

// LastLine returns the last line of a text that is not empty.
func LastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// ErrorOf returns one error with all reasons, or nil if there are none.
func ErrorOf(reasons []string) error {
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}
