// Package service starts and watches a database server on this host, through systemd where that runs. It knows no kind of server.
package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"murakumo/internal/database/datadir"
)

// Service is a server as this host runs it.
type Service struct {
	Name string // for people
	Unit string // of systemd
	// Command returns what starts the server where systemd does not run.
	Command func(context.Context) *exec.Cmd
	// Process returns the first process of the server.
	Process func() (pid int, running bool)
	// Log returns the files to which the server writes its errors now. They need not exist.
	Log func() []string
	// Explain returns what a log says about why the server does not start; "": nothing. Clients can write into the log, so it decides nothing.
	Explain func(log []byte) string
	// Owner reads the log.
	Owner datadir.Owner
	// Last is the last start.
	Last *Start
}

// Start is when a server was started, or was told something, and how long its log was then. What is before that can be errors of last week.
type Start struct {
	at      time.Time
	owner   datadir.Owner
	log     func() []string
	lengths map[string]int64
}

// Now returns a start at this moment.
func Now(owner datadir.Owner, log func() []string) *Start {
	s := &Start{time.Now(), owner, log, map[string]int64{}}
	for _, file := range log() {
		s.lengths[file] = length(file)
	}
	return s
}

const (
	// startTime is how long a server may take until it has a process. It may recover for longer after that.
	startTime = 15 * time.Second
	// appearTime is how long it may take after the command that starts it has succeeded.
	appearTime = 3 * time.Second
	// ConnectTime is how long a server that is not overloaded needs at most to accept a connection.
	ConnectTime = 2 * time.Second
)

// HasSystemd reports whether systemd starts the servers of this host.
func HasSystemd() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil
}

// Start starts a server that does not run, and returns when it has a process. background has what goes on after that.
func (s Service) Start(ctx context.Context, background *sync.WaitGroup) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	*s.Last = *Now(s.Owner, s.Log)
	cmd := s.command(ctx)
	// It can wait until the server accepts connections, and nobody has to wait for that here.
	ended := make(chan error, 1)
	background.Go(func() {
		var out Printed
		cmd.Stdout, cmd.Stderr = &out, &out
		err := cmd.Run()
		if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			said, _, _ := strings.Cut(strings.TrimSpace(out.String()), "\n") // what follows is advice, or a part of the log
			ended <- fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, cmp.Or(s.Explain([]byte(said)), said))
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(appearTime):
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

func (s Service) command(ctx context.Context) *exec.Cmd {
	var cmd *exec.Cmd
	if HasSystemd() {
		// systemd refuses a unit that starts often, as during a repair. And start would do nothing before systemd has noticed the end of the last
		// server, or wait for the pause after which the unit restarts it.
		_ = exec.CommandContext(ctx, "systemctl", "reset-failed", s.Unit).Run() // it fails if the unit has not been started yet
		cmd = exec.CommandContext(ctx, "systemctl", "restart", s.Unit)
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
			return c, nil
		}
		if _, running := s.Process(); !running {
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
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 1000)
			if n > 0 || err != nil && !errors.Is(err, unix.EINTR) {
				break
			}
		}
		unix.Close(fd)
		return
	}
}

// Until repeats a condition until it is true.
func Until(ctx context.Context, what string, is func() (bool, error)) error {
	for pause := 2 * time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		ok, err := is()
		if err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until %s: %w", what, ctx.Err())
		case <-time.After(pause):
		}
	}
}

// maxPrinted is how many bytes of the output of a program are kept.
const maxPrinted = 1 << 20

// Printed keeps the beginning of what a program prints.
type Printed struct{ text []byte }

func (p *Printed) Write(text []byte) (int, error) {
	p.text = append(p.text, text[:min(len(text), maxPrinted-len(p.text))]...)
	return len(text), nil
}

func (p *Printed) String() string { return string(p.text) }

// Output runs a program and returns what it prints. An error has the last line of that.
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

// ErrorOf returns one error with all reasons, nil without any.
func ErrorOf(reasons []string) error {
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}
